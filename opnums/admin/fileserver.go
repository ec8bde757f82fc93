package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/failover"
	"clusd/internal/api/clones"
	"clusd/internal/api/control"
	"clusd/internal/api/fileserver"
	"clusd/internal/api/reason"
	"clusd/internal/cluster/clonestore"
	"clusd/opnums/win32"
)

// fileServerControls returns the codes that check and manage file servers.
func fileServerControls(class schema.Class) []controlRow {
	if class != 0 {
		return nil
	}
	return []controlRow{
		serve(control.CheckFileServer, (*Session).checkFileServer, nil),
		serve(control.ReadFileServer, (*Session).ReadFileServer, nil),
		serve(control.ChangeFileServer, (*Session).ChangeFileServer, describeFileServerChange),
	}
}

// describeFileServerChange leaves out the password.
func describeFileServerChange(r *fileserver.Request) string {
	if r.Verb == fileserver.Join {
		return fmt.Sprintf("join file server %.256s to %.256s as %.256s", r.Server, r.Domain, r.User)
	}
	return fmt.Sprintf("%.20s (%.256s) on file server %.256s", r.Verb, r.User, r.Server)
}

// ReadFileServer returns the users and the domain of an online File Server. It requires LevelAll.
func (s *Session) ReadFileServer(name string) (fileserver.Answer, error) {
	if err := s.requireAll(); err != nil {
		return fileserver.Answer{}, err
	}
	server, err := s.onlineFileServer(name)
	if err != nil {
		return fileserver.Answer{}, err
	}
	return s.callFileServer(server, fileserver.Request{Verb: fileserver.Show})
}

// ChangeFileServer changes the users of an online File Server, or joins it to a domain. A dry
// run makes only the cluster's checks.
func (s *Session) ChangeFileServer(r fileserver.Request) (answer fileserver.Answer, err error) {
	s.ask("%s", describeFileServerChange(&r))
	if err = s.requireAll(); err != nil {
		return answer, err
	}
	if err = r.Check(); err != nil {
		return answer, refusef(win32.ErrInvalidParameter, "%w", err)
	}
	server, err := s.onlineFileServer(r.Server)
	if err != nil {
		return answer, err
	}
	needsCheck, err := s.mayNeedMorePrograms(server, r.Verb)
	if err != nil {
		return answer, err
	}
	var warnings []string
	if needsCheck {
		if warnings, err = s.checkOwners(server, r.Verb == fileserver.Join); err != nil {
			return answer, err
		}
	}
	if s.InDryRun() {
		return answer, nil
	}
	// The server's change leaves no other record.
	if err = s.db.Commit(s.ctx, s.who(), func(tx *registry.Tx) error { return tx.Asked(server.key) }); err != nil {
		return answer, err
	}
	answer, err = s.callFileServer(server, r)
	answer.Note = strings.TrimSpace(strings.Join(append(warnings, answer.Note), "\n"))
	return answer, err
}

// mayNeedMorePrograms reports whether a change may raise what a server needs of its nodes. Any first
// change moves its users to its disk. After that, an unfit node must not prevent a user's removal.
func (s *Session) mayNeedMorePrograms(server *runningFileServer, verb fileserver.Verb) (bool, error) {
	if verb == fileserver.AddUser || verb == fileserver.Join {
		return true, nil
	}
	if s.InDryRun() { // it cannot call the server
		return false, nil
	}
	now, err := s.callFileServer(server, fileserver.Request{Verb: fileserver.Show})
	return len(now.Users) == 0, err
}

// checkOwners refuses a change after which a possible owner would lack a program. It returns a
// warning for each node that is down.
func (s *Session) checkOwners(server *runningFileServer, domain bool) (warnings []string, _ error) {
	request := fileserver.CheckRequest{Nodes: server.owners, SurveyRequest: fileserver.SurveyRequest{OwnUsers: true, Domain: domain}}
	list, err := s.checkFileServer(request)
	if err != nil {
		return nil, err
	}
	var faults []string
	for _, found := range list {
		if slices.Contains(found.Faults, faultFileServerNodeDown) {
			warnings = append(warnings, found.Node+" is down, so its packages were not checked")
		} else if len(found.Faults) > 0 {
			faults = append(faults, found.Node+": "+strings.Join(found.Faults, "; "))
		}
	}
	if faults != nil {
		return nil, refusef(win32.ErrInvalidState, "the file server was not changed: %s", strings.Join(faults, "; "))
	}
	return warnings, nil
}

// runningFileServer is a File Server that is online.
type runningFileServer struct {
	*entry
	host   schema.Node
	owners []string // the nodes that can host its whole group
}

func (s *Session) onlineFileServer(name string) (server *runningFileServer, _ error) {
	failed := s.View(func(tx *registry.Tx) (err error) {
		server = new(runningFileServer)
		if server.entry, err = s.findFileServer(tx, name); err != nil {
			return err
		}
		state, err := s.resourceState(tx, server.entry)
		if err != nil || state != failover.ResourceOnline {
			return cmp.Or(err, reason.Online.Resource(server.name).Errorf(win32.ErrResourceNotOnline,
				"file server %q keeps its users on its disk, and is not online: bring it online first", name))
		}
		g, err := s.groupOf(tx, server.entry)
		if err != nil {
			return err
		}
		if server.host, err = s.owner(tx, g); err == nil {
			server.owners, err = s.commonOwners(tx, g)
		}
		return err
	})
	return server, failed
}

// commonOwners returns the names of the nodes that every resource of a group allows. A primary role
// allows only the nodes of its clone.
func (s *Session) commonOwners(tx *registry.Tx, g *entry) (names []string, _ error) {
	members, err := s.resourcesIn(tx, g)
	if err != nil {
		return nil, err
	}
	allowedBy := map[uint32]int{}
	for _, r := range members {
		nodes, failed := s.possibleOwners(tx, r)
		if failed != nil {
			return nil, failed
		}
		clone, failed := promotedClone(tx, r)
		if failed != nil {
			return nil, failed
		}
		for _, n := range nodes {
			if clone != nil && len(clone.Nodes) > 0 && !slices.Contains(clone.Nodes, n.ID) {
				continue
			}
			if allowedBy[n.ID]++; allowedBy[n.ID] == len(members) {
				names = append(names, n.Name)
			}
		}
	}
	return names, nil
}

// promotedClone returns the clone of a primary role, or nil.
func promotedClone(tx *registry.Tx, r *entry) (clone *clonestore.Clone, err error) {
	if !registry.SameName(r.kind, clones.RoleType) {
		return clone, nil
	}
	key, err := tx.OpenKey(r.key, schema.KeyParameters)
	if errors.Is(err, registry.ErrNotFound) {
		return clone, nil
	} else if err != nil {
		return nil, err
	}
	name, err := tx.String(key, clones.RoleProperty)
	if name == "" {
		return nil, err
	}
	return clonestore.Find(tx, name)
}

func (s *Session) resourcesIn(tx *registry.Tx, g *entry) (members []*entry, _ error) {
	resources, err := s.catalog(tx, schema.ClassResource)
	if err != nil {
		return nil, err
	}
	for _, id := range g.members {
		if r, ok := resources.id(id); ok {
			members = append(members, r)
		}
	}
	return members, nil
}

// findFileServer finds a File Server by the name of its resource, its role or its group.
func (s *Session) findFileServer(tx *registry.Tx, name string) (*entry, error) {
	resources, err := s.catalog(tx, schema.ClassResource)
	if err != nil {
		return nil, err
	}
	for _, candidate := range []string{name, fmt.Sprintf(fileserver.ResourceName, name)} {
		if r, ok := resources.find(candidate); ok && registry.SameName(r.kind, fileserver.Type) {
			return r, nil
		}
	}
	var servers []*entry
	g, err := s.lookup(tx, schema.ClassGroup, name)
	if err == nil {
		servers, err = s.resourcesIn(tx, g)
	}
	switch servers = slices.DeleteFunc(servers, func(r *entry) bool { return !registry.SameName(r.kind, fileserver.Type) }); {
	case err != nil && !errors.Is(err, win32.ErrGroupNotFound):
		return nil, err
	case len(servers) == 0:
		return nil, refusef(win32.ErrResourceNotFound, "there is no file server %.256q: name a File Server or its group", name)
	case len(servers) > 1:
		return nil, refusef(win32.ErrInvalidParameter, "group %q has several file servers: name the resource, such as %q", name, servers[0].name)
	}
	return servers[0], nil
}

func (s *Session) callFileServer(server *runningFileServer, r fileserver.Request) (answer fileserver.Answer, _ error) {
	r.Server = server.name
	if err := s.askFileServerNode(fileserver.CallTimeout, server.host, server.id, control.CallFileServer, r, &answer); err != nil {
		return answer, refusef(win32.ErrInvalidState, "node %q: %s", server.host.Name, err.Error())
	}
	if answer.Refusal != "" {
		return fileserver.Answer{}, refusef(win32.ErrInvalidState, "%s", answer.Refusal)
	}
	if answer.Users == nil {
		answer.Users = []fileserver.User{}
	}
	return answer, nil
}

// askFileServerNode exchanges JSON with a resource, or with the type if resource is "".
func (s *Session) askFileServerNode(limit time.Duration, n schema.Node, resource string, code uint32, request, answer any) error {
	in, err := json.Marshal(request)
	if err != nil {
		return err
	}
	ctx, cancel := s.limitedContext(limit)
	defer cancel()
	out, status, err := s.engine.Control(ctx, n.ID, resource, fileserver.Type, code, in)
	switch {
	case errors.Is(err, context.Canceled):
		return fmt.Errorf("it has not answered within %v", limit)
	case err != nil:
		return fmt.Errorf("it has not answered: %w", err)
	case win32.Status(status) == win32.ErrInvalidFunction:
		return errors.New("its version of clusd cannot keep the users of a file server: upgrade it")
	case status != 0:
		return win32.Status(status)
	}
	return json.Unmarshal(out, answer)
}

const faultFileServerNodeDown = "it is down, so it cannot be checked: start it"

// checkFileServer implements control.CheckFileServer. It asks the nodes in parallel.
func (s *Session) checkFileServer(r fileserver.CheckRequest) ([]fileserver.Survey, error) {
	var nodes []schema.Node
	up := map[uint32]bool{}
	if failed := s.View(func(tx *registry.Tx) (err error) {
		nodes, err = s.allNodes(tx)
		for i := 0; i < len(nodes) && err == nil; i++ {
			up[nodes[i].ID], err = s.active(tx, nodes[i])
		}
		return err
	}); failed != nil {
		return nil, failed
	}
	nodes = slices.DeleteFunc(slices.Clone(nodes), func(n schema.Node) bool { return !contains(r.Nodes, n.Name) })
	list := make([]fileserver.Survey, len(nodes))
	var wg sync.WaitGroup
	for i, n := range nodes {
		wg.Go(func() {
			if !up[n.ID] {
				list[i].Faults = []string{faultFileServerNodeDown}
			} else if err := s.askFileServerNode(surveyTimeout, n, "", control.SurveyFileServer, r.SurveyRequest, &list[i]); err != nil {
				list[i].Faults = []string{err.Error()}
			}
			list[i].Node = n.Name
		})
	}
	wg.Wait()
	return list, s.ctx.Err()
}
