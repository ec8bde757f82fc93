package httpapi

import (
	"encoding/json"
	"net/http"
	"slices"

	"clusd/clusdb/schema"
	"clusd/internal/frontend/httpapi/state"
	"clusd/opnums/admin"
)

// Limits on concurrent requests of all accounts. Further ones wait.
const (
	maxQuestions = 2
	maxBackups   = 4 // each holds an archive in memory
)

// handler returns the body of the response, or nil for none.
type handler func(*call) (any, error)

// objectHandler is a handler for the object of the path.
type objectHandler func(*call, admin.Named) (any, error)

// route is one operation of openapi.yaml.
type route struct {
	pattern string      // the method, and the path without prefix
	name    string      // the operationId; it names the request in the audit log and the history
	need    admin.Level // LevelNone: the handler logs the client on, if it must
	handle  handler

	// A request with any other input is refused.
	query       []string // the names of the query parameters
	body        bool     // the handler decodes the body
	conditional bool     // If-Match applies to the object of the path

	created   bool          // success is 201
	unaudited bool          // it needs more than read access, but changes nothing
	stream    bool          // it runs until the client leaves
	slots     chan struct{} // if set, the handler runs while it holds this semaphore
}

func reads(pattern, name string, h handler) route {
	return route{pattern: pattern, name: name, need: admin.LevelRead, handle: h}
}

func changes(pattern, name string, h handler) route {
	return route{pattern: pattern, name: name, need: admin.LevelAll, handle: h}
}

func creates(pattern, name string, h handler) route {
	return route{pattern: pattern, name: name, need: admin.LevelAll, handle: h, created: true, body: true}
}

// readsObject returns a route that answers with the ETag of its object, and honours If-Match.
func readsObject(class schema.Class, pattern, name string, h objectHandler) route {
	return route{pattern: pattern, name: name, need: admin.LevelRead, handle: on(class, withTag(h)), conditional: true}
}

// changesObject returns a route that honours If-Match.
func changesObject(class schema.Class, pattern, name string, h objectHandler) route {
	return route{pattern: pattern, name: name, need: admin.LevelAll, handle: on(class, h), conditional: true}
}

func (r route) withQuery(names ...string) route {
	r.query = names
	return r
}

func (r route) withBody() route {
	r.body = true
	return r
}

func (r route) within(slots chan struct{}) route {
	r.slots = slots
	return r
}

func (s *Server) routes() []route {
	return slices.Concat(s.clusterRoutes(), s.groupRoutes(), s.resourceRoutes(), nodeRoutes(), s.cloneRoutes(),
		objectRoutes("/resource-types", "ResourceType", schema.ClassResourceType, (*state.Reader).ResourceType,
			func(s *state.Snapshot) json.RawMessage { return s.ResourceTypes.JSON() }),
		objectRoutes("/networks", "Network", schema.ClassNetwork, (*state.Reader).Network,
			func(s *state.Snapshot) json.RawMessage { return s.Networks.JSON() }),
		objectRoutes("/interfaces", "Interface", schema.ClassNetInterface, (*state.Reader).Interface,
			func(s *state.Snapshot) json.RawMessage { return s.Interfaces.JSON() }),
	)
}

func (s *Server) clusterRoutes() []route {
	return []route{
		{pattern: "GET /openapi.yaml", name: "getOpenAPI", handle: getOpenAPI},
		{pattern: "POST /session", name: "login", handle: login, body: true},
		{pattern: "DELETE /session", name: "logout", handle: logout},
		reads("GET /session", "getSession", getSession),
		reads("GET /overview", "getOverview", getOverview),
		reads("GET /state", "getState", list((*state.Snapshot).JSON)),
		{pattern: "GET /events", name: "streamEvents", need: admin.LevelRead, handle: streamEvents, stream: true},
		readsObject(0, "GET /cluster", "getCluster", getCluster),
		readsObject(0, "GET /cluster/properties", "getClusterProperties", getProperties),
		changesObject(0, "PATCH /cluster/properties", "setClusterProperties", setProperties).withBody(),
		changesObject(0, "PUT /cluster/maintenance", "setClusterMaintenance", setMaintenance).withBody(),
		reads("GET /cluster/timing", "getTiming", getTiming),
		reads("GET /quorum", "getQuorum", getQuorum),
		reads("GET /history", "getHistory", getHistory).withQuery("group", "node", "limit", "moves").within(s.questions),
		reads("POST /whatif", "whatIf", whatIf).withBody(),
		reads("GET /backup", "getBackupStatus", getBackupStatus).within(s.questions),
		{pattern: "POST /backup", name: "createBackup", need: admin.LevelBackup, handle: createBackup, slots: s.backups},
		changes("POST /validation", "validate", validate),
	}
}

func (s *Server) groupRoutes() []route {
	const class = schema.ClassGroup
	return append(
		objectRoutes("/groups", "Group", class, (*state.Reader).Group, func(s *state.Snapshot) json.RawMessage { return s.Groups.JSON() }),
		creates("POST /groups", "createGroup", createGroup),
		changesObject(class, "PATCH /groups/{id}", "updateGroup", updateGroup).withBody(),
		changesObject(class, "DELETE /groups/{id}", "deleteGroup", deleteGroup).withQuery("force"),
		changesObject(class, "POST /groups/{id}/online", "onlineGroup", act((*admin.Session).OnlineGroup)),
		changesObject(class, "POST /groups/{id}/offline", "offlineGroup", act((*admin.Session).OfflineGroup)),
		changesObject(class, "POST /groups/{id}/move", "moveGroup", moveGroup).withBody(),
		changesObject(class, "PUT /groups/{id}/maintenance", "setGroupMaintenance", setMaintenance).withBody(),
		reads("GET /groups/{id}/why", "explainGroup", on(class, explainGroup)).within(s.questions),
	)
}

func (s *Server) resourceRoutes() []route {
	const class = schema.ClassResource
	return append(
		objectRoutes("/resources", "Resource", class, (*state.Reader).Resource, func(s *state.Snapshot) json.RawMessage { return s.Resources.JSON() }),
		creates("POST /resources", "createResource", createResource),
		changesObject(class, "PATCH /resources/{id}", "updateResource", updateResource).withBody(),
		changesObject(class, "DELETE /resources/{id}", "deleteResource", deleteResource),
		changesObject(class, "POST /resources/{id}/online", "onlineResource", act((*admin.Session).OnlineResource)),
		changesObject(class, "POST /resources/{id}/offline", "offlineResource", act((*admin.Session).OfflineResource)),
		changesObject(class, "POST /resources/{id}/restart", "restartResource", restartResource),
		changesObject(class, "PUT /resources/{id}/maintenance", "setResourceMaintenance", setMaintenance).withBody(),
		reads("GET /resources/{id}/why", "explainResource", on(class, explainResource)).within(s.questions),
		route{pattern: "GET /resources/{id}/output", name: "getOutput", need: admin.LevelAll, handle: on(class, getOutput), unaudited: true}.
			withQuery("node", "tail", "from"),
		reads("GET /resource-types/{id}/parameters", "getParameters", on(schema.ClassResourceType, getParameters)),
	)
}

func nodeRoutes() []route {
	const class = schema.ClassNode
	return append(
		objectRoutes("/nodes", "Node", class, (*state.Reader).Node, func(s *state.Snapshot) json.RawMessage { return s.Nodes.JSON() }),
		changesObject(class, "POST /nodes/{id}/pause", "pauseNode", pauseNode),
		changesObject(class, "POST /nodes/{id}/drain", "drainNode", drainNode).withBody(),
		changesObject(class, "POST /nodes/{id}/resume", "resumeNode", resumeNode).withBody(),
	)
}

// objectRoutes returns the operations that every class has.
func objectRoutes[T any](
	path, name string, class schema.Class, one func(*state.Reader, admin.Named) T, all func(*state.Snapshot) json.RawMessage,
) []route {
	return []route{
		reads("GET "+path, "list"+name+"s", list(all)),
		readsObject(class, "GET "+path+"/{id}", "get"+name, shows(one)),
		readsObject(class, "GET "+path+"/{id}/properties", "get"+name+"Properties", getProperties),
		changesObject(class, "PATCH "+path+"/{id}/properties", "set"+name+"Properties", setProperties).withBody(),
	}
}

// on returns a handler that finds the object of the path, and applies If-Match to it. Class 0 is the
// cluster.
func on(class schema.Class, h objectHandler) handler {
	return func(c *call) (any, error) {
		var o admin.Named
		if class != 0 {
			var err error
			if o, err = c.find(class, c.r.PathValue("id")); err != nil {
				return nil, err
			}
		}
		if err := c.requireMatch(o); err != nil {
			return nil, err
		}
		return h(c, o)
	}
}

// list returns a handler that answers with a part of the current snapshot.
func list(part func(*state.Snapshot) json.RawMessage) handler {
	return func(c *call) (any, error) {
		now, err := c.s.state.Current(c.Session)
		if err != nil {
			return nil, err
		}
		return part(now), nil
	}
}

func readObject[T any](c *call, o admin.Named, read func(*state.Reader, admin.Named) T) (v T, err error) {
	err = state.Read(c.Session, c.s.cfg.Engine, func(r *state.Reader) { v = read(r, o) })
	return v, err
}

// shows returns a handler that answers with the object.
func shows[T any](read func(*state.Reader, admin.Named) T) objectHandler {
	return func(c *call, o admin.Named) (any, error) { return readObject(c, o, read) }
}

func getCluster(c *call, cluster admin.Named) (any, error) {
	return readObject(c, cluster, func(r *state.Reader, _ admin.Named) state.Cluster { return r.Cluster() })
}

func getOpenAPI(c *call) (any, error) {
	c.w.Header().Set("Content-Type", "application/yaml")
	c.answered = true
	write(c.w, http.StatusOK, openAPI)
	return nil, nil
}
