package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/api/clones"
	"clusd/internal/api/control"
	"clusd/internal/api/postgres"
	"clusd/opnums/win32"
)

// This file asks the nodes of a new database whether they can run it.

// surveyTimeout limits the wait for the answers.
const surveyTimeout = 15 * time.Second

// nodeSurvey is the answer of one node.
type nodeSurvey struct {
	postgres.Survey
	node   string
	adopts bool // the directory to adopt is on this node
}

// checkHosts refuses a new clone of type PostgreSQL that one of its nodes cannot run. It accepts
// the directories of an earlier clone: the instances then wait until an administrator names the
// primary. It also refuses a change after which a node could not use the repository.
func (e *databaseEdit) checkHosts() error {
	if err := e.checkInstances(); err != nil {
		return err
	}
	updates := e.Verb == clones.Update && (e.assignsRepository() || e.Change.Nodes != nil)
	if e.Verb != clones.Create && !updates {
		return nil
	}
	if err := e.commit(e.apply, true); err != nil { // the cluster's own refusals can name the other holder
		return err
	}
	if updates {
		return e.proveRepository(false)
	}
	list, err := e.survey()
	if err = cmp.Or(err, refuseUnfit(e.Change.Name, list), e.refuseUnlogged(list)); err != nil {
		return err
	}
	warning, err := e.prepareRepositories(list, e.Change.DryRun)
	if warning != "" {
		e.log.Warn().Str("clone", e.Change.Name).Msg(warning)
	}
	return err
}

// refuseUnlogged refuses an adoption that would empty tables.
func (e *databaseEdit) refuseUnlogged(list []nodeSurvey) error {
	if !slices.ContainsFunc(list, func(s nodeSurvey) bool { return s.adopts && s.Unlogged }) {
		return nil
	}
	return refusef(win32.ErrInvalidState, "%s has unlogged tables, which the adoption would empty, as would every restart or failover: "+
		"keep their rows with ALTER TABLE ... SET LOGGED, or accept that with clusctl postgres create --adopt (emptyUnlogged over HTTP)",
		e.footprint.Adopt)
}

// limitedContext is cancelled after a time, or with the session. It has no deadline, because a
// resource host that misses the deadline of a control code is killed with its resources.
func (s *Session) limitedContext(limit time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(s.ctx))
	stop, timer := context.AfterFunc(s.ctx, cancel), time.AfterFunc(limit, cancel)
	return ctx, func() {
		stop()
		timer.Stop()
		cancel()
	}
}

// survey asks the nodes that configure has found, in parallel. A restore does not need the
// nodes that are down or paused, because its database has run there before.
func (e *databaseEdit) survey() ([]nodeSurvey, error) {
	states := make([]uint32, len(e.hosts))
	if err := e.View(func(tx *registry.Tx) (failed error) {
		for i := 0; i < len(states) && failed == nil; i++ {
			states[i], failed = e.nodeState(tx, e.hosts[i])
		}
		return failed
	}); err != nil {
		return nil, err
	}
	adopter, _, _ := postgres.ParseAdopt(e.footprint.Adopt)
	ctx, cancel := e.limitedContext(surveyTimeout)
	defer cancel()
	list := make([]nodeSurvey, len(e.hosts))
	var wg sync.WaitGroup
	for i, n := range e.hosts {
		list[i] = nodeSurvey{node: n.Name, adopts: registry.SameName(n.Name, adopter)}
		switch {
		case states[i] == NodeUp:
			wg.Go(func() { list[i].Survey = e.surveyNode(ctx, n) })
		case e.fromClusterBackup():
		case states[i] == NodePaused:
			list[i].Faults = []string{"it is paused: resume it, or leave it out of the nodes"}
		default:
			list[i].Faults = []string{"it is down: start it, or leave it out of the nodes"}
		}
	}
	wg.Wait()
	compareMajors(list)
	return list, e.ctx.Err()
}

func (e *databaseEdit) surveyNode(ctx context.Context, n schema.Node) (found postgres.Survey) {
	request := e.footprint
	request.Node = n.Name
	if fault := e.askNode(ctx, n.ID, "", postgres.Type, control.SurveyPostgreSQL, request, &found); fault != "" {
		return postgres.Survey{Faults: []string{fault}}
	}
	return found
}

// compareMajors adds a fault to each node whose major version differs from that of the adopted
// directory, or else from that of most nodes.
func compareMajors(list []nodeSurvey) {
	votes, model := map[int]int{}, &nodeSurvey{}
	for _, s := range list {
		if votes[s.Major]++; s.adopts {
			votes[s.Major] += len(list)
		}
	}
	delete(votes, 0)
	for i := range list {
		if s := &list[i]; cmp.Or(votes[s.Major]-votes[model.Major], s.Major-model.Major) > 0 || s.adopts && s.Major != 0 {
			model = s
		}
	}
	for i := range list {
		if s := &list[i]; s.Major != 0 && s.Major != model.Major {
			s.Faults = append(s.Faults, fmt.Sprintf("it has PostgreSQL %d, and %s has %d: install the same major version, or set BinDirectory",
				s.Major, model.node, model.Major))
		}
	}
}

// refuseUnfit returns an error that names each node with a fault, or nil.
func refuseUnfit(clone string, list []nodeSurvey) error {
	var faults []string
	for _, s := range list {
		for _, fault := range s.Faults {
			faults = append(faults, s.node+": "+fault)
		}
	}
	if faults == nil {
		return nil
	}
	return refusef(win32.ErrInvalidState, "database %q was not created: %s", clone, strings.Join(faults, "; "))
}
