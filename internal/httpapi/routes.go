package httpapi

import (
	"encoding/json"
	"net/http"
	"slices"

	"clusd/clusdb/schema"
	"clusd/internal/httpapi/state"
	"clusd/opnums/admin"
)

// Limits on concurrent requests of all accounts. Further ones wait.
const (
	maxQuestions = 2
	maxBackups   = 4 // each holds an archive in memory
)

// handler returns the body of the response, or nil for none.
type handler func(*call) (any, error)

// route is one operation of openapi.yaml.
type route struct {
	pattern string      // the method, and the path without prefix
	name    string      // the operationId; it names the request in the audit log and the history
	need    admin.Level // LevelNone: the handler logs the client on, if it must
	handle  handler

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
	return route{pattern: pattern, name: name, need: admin.LevelAll, handle: h, created: true}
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
		{pattern: "POST /session", name: "login", handle: login},
		{pattern: "DELETE /session", name: "logout", handle: logout},
		reads("GET /session", "getSession", getSession),
		reads("GET /overview", "getOverview", getOverview),
		reads("GET /state", "getState", list((*state.Snapshot).JSON)),
		{pattern: "GET /events", name: "streamEvents", need: admin.LevelRead, handle: streamEvents, stream: true},
		reads("GET /cluster", "getCluster", getCluster),
		reads("GET /cluster/properties", "getClusterProperties", on(0, getProperties)),
		changes("PATCH /cluster/properties", "setClusterProperties", on(0, setProperties)),
		changes("PUT /cluster/maintenance", "setClusterMaintenance", on(0, setMaintenance)),
		reads("GET /quorum", "getQuorum", getQuorum),
		reads("GET /history", "getHistory", getHistory).within(s.questions),
		reads("POST /whatif", "whatIf", whatIf),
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
		changes("PATCH /groups/{id}", "updateGroup", on(class, updateGroup)),
		changes("DELETE /groups/{id}", "deleteGroup", on(class, deleteGroup)),
		changes("POST /groups/{id}/online", "onlineGroup", on(class, act((*admin.Session).OnlineGroup))),
		changes("POST /groups/{id}/offline", "offlineGroup", on(class, act((*admin.Session).OfflineGroup))),
		changes("POST /groups/{id}/move", "moveGroup", on(class, moveGroup)),
		changes("PUT /groups/{id}/maintenance", "setGroupMaintenance", on(class, setMaintenance)),
		reads("GET /groups/{id}/why", "explainGroup", on(class, explainGroup)).within(s.questions),
	)
}

func (s *Server) resourceRoutes() []route {
	const class = schema.ClassResource
	return append(
		objectRoutes("/resources", "Resource", class, (*state.Reader).Resource, func(s *state.Snapshot) json.RawMessage { return s.Resources.JSON() }),
		creates("POST /resources", "createResource", createResource),
		changes("PATCH /resources/{id}", "updateResource", on(class, updateResource)),
		changes("DELETE /resources/{id}", "deleteResource", on(class, deleteResource)),
		changes("POST /resources/{id}/online", "onlineResource", on(class, act((*admin.Session).OnlineResource))),
		changes("POST /resources/{id}/offline", "offlineResource", on(class, act((*admin.Session).OfflineResource))),
		changes("POST /resources/{id}/restart", "restartResource", on(class, restartResource)),
		changes("PUT /resources/{id}/maintenance", "setResourceMaintenance", on(class, setMaintenance)),
		reads("GET /resources/{id}/why", "explainResource", on(class, explainResource)).within(s.questions),
		route{pattern: "GET /resources/{id}/output", name: "getOutput", need: admin.LevelAll, handle: on(class, getOutput), unaudited: true},
		reads("GET /resource-types/{id}/parameters", "getParameters", on(schema.ClassResourceType, getParameters)),
	)
}

func nodeRoutes() []route {
	const class = schema.ClassNode
	return append(
		objectRoutes("/nodes", "Node", class, (*state.Reader).Node, func(s *state.Snapshot) json.RawMessage { return s.Nodes.JSON() }),
		changes("POST /nodes/{id}/pause", "pauseNode", on(class, pauseNode)),
		changes("POST /nodes/{id}/drain", "drainNode", on(class, drainNode)),
		changes("POST /nodes/{id}/resume", "resumeNode", on(class, resumeNode)),
	)
}

// objectRoutes returns the operations that every class has.
func objectRoutes[T any](
	path, name string, class schema.Class, one func(*state.Reader, admin.Named) T, all func(*state.Snapshot) json.RawMessage,
) []route {
	get := func(c *call, o admin.Named) (any, error) { return readObject(c, o, one) }
	return []route{
		reads("GET "+path, "list"+name+"s", list(all)),
		reads("GET "+path+"/{id}", "get"+name, on(class, get)),
		reads("GET "+path+"/{id}/properties", "get"+name+"Properties", on(class, getProperties)),
		changes("PATCH "+path+"/{id}/properties", "set"+name+"Properties", on(class, setProperties)),
	}
}

// on returns a handler that finds the object of the path. Class 0 is the cluster.
func on(class schema.Class, h func(*call, admin.Named) (any, error)) handler {
	return func(c *call) (any, error) {
		if class == 0 {
			return h(c, admin.Named{})
		}
		o, err := c.find(class, c.r.PathValue("id"))
		if err != nil {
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

func getCluster(c *call) (any, error) {
	return readObject(c, admin.Named{}, func(r *state.Reader, _ admin.Named) state.Cluster { return r.Cluster() })
}

func getOpenAPI(c *call) (any, error) {
	c.w.Header().Set("Content-Type", "application/yaml")
	c.answered = true
	write(c.w, http.StatusOK, openAPI)
	return nil, nil
}
