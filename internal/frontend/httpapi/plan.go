package httpapi

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"clusd/internal/api/forecast"
	"clusd/internal/frontend/httpapi/state"
	"clusd/internal/frontend/manifest"
	"clusd/internal/frontend/ops"
	"clusd/opnums/admin"
	"clusd/opnums/client"
	"clusd/opnums/win32"
)

// This file previews and runs the steps of package manifest.

const (
	maxPlanReaders = 2  // dry runs, exports and comparisons at a time; further ones wait
	maxPlanWriters = 16 // requests that are queued, run steps or wait; further ones are refused

	stepRetryTimeout = 30 * time.Second // covers the election of a leader

	// revisionPrefix tells the revision of a plan from the ETag of an object.
	revisionPrefix = `"plan-`
)

// planSlots holds the semaphores of plans. Readers cannot delay a writer.
type planSlots struct {
	readers, writers chan struct{}
	// running is held from planning to the last step, so that a plan sees all of the previous one.
	running chan struct{}
}

func newPlanSlots() planSlots {
	return planSlots{make(chan struct{}, maxPlanReaders), make(chan struct{}, maxPlanWriters), make(chan struct{}, 1)}
}

// The values of PlanStep.status.
const (
	stepPlanned = "planned"
	stepDone    = "done"
	stepFailed  = "failed"
)

// planReport is the schema Plan.
type planReport struct {
	Changed  bool       `json:"changed"`
	DryRun   bool       `json:"dryRun"`
	Revision string     `json:"revision"`
	Steps    []planStep `json:"steps"`
	Notes    []string   `json:"notes"`

	Forecast *forecast.Forecast `json:"forecast,omitempty"`
}

// planStep is the schema PlanStep.
type planStep struct {
	manifest.Step
	Status string `json:"status"`
}

// record is a manifest.Applier's Report.
func (p *planReport) record(index int, err error) {
	step := &p.Steps[index]
	step.Status, p.Changed = stepDone, p.Changed || step.Changes()
	if errors.Is(err, client.Later) {
		p.Notes = append(p.Notes, err.Error())
	} else if err != nil {
		step.Status = stepFailed
	}
}

// planRequest is a request whose work is a list of steps.
type planRequest struct {
	// read reads the body. It runs before the request queues, because reading has a time limit.
	read func() error
	// parse interprets the body. It runs after the queue, because it needs much memory.
	parse func() error
	plan  func(*client.Client) (steps []manifest.Step, notes []string, err error)
	await func() error // runs after the steps if the client waits
}

// planning adds the input of servePlan to a route.
func (r route) planning() route {
	r.conditional = true
	return r.withBody().withQuery("dryRun")
}

// servePlan previews or runs the steps of a request.
func (c *call) servePlan(request planRequest) (any, error) {
	dry, err := c.flag("dryRun")
	if err != nil {
		return nil, err
	}
	actual := *c.route // the access depends on the request
	c.route, c.rehearsal = &actual, dry
	run := c.previewPlan
	if !dry {
		actual.need, run = admin.LevelAll, c.runPlan
	}
	if err = c.admit(actual.need); err != nil {
		return nil, err
	}
	if dry && c.wait > 0 {
		return nil, invalid("a dry run has nothing to wait for: leave out wait")
	}
	if err = c.requireRevision(func(tag string) bool { return strings.HasPrefix(tag, revisionPrefix) }); err != nil {
		return nil, err
	}
	report := &planReport{DryRun: dry, Steps: []planStep{}, Notes: []string{}}
	if err = run(request, report); err != nil && report.Revision != "" {
		return nil, c.failWithPlan(err, report)
	}
	return report, err
}

// requireRevision refuses the request if it has If-Match, and no tag in that matches.
func (c *call) requireRevision(matches func(tag string) bool) error {
	if c.ifMatch == nil || c.ifMatch.any || slices.ContainsFunc(c.ifMatch.strong, matches) {
		return nil
	}
	e := newError(http.StatusPreconditionFailed, win32.ErrTransactionalConflict, "the plan: If-Match does not have its current ETag")
	e.Explanation = "the steps differ from those of the dry run, and none has run: review a new dry run, and send its revision"
	return e
}

// makePlan returns the steps, and lists them in the report.
func (c *call) makePlan(request planRequest, report *planReport) (steps []manifest.Step, err error) {
	if err = request.parse(); err != nil {
		return nil, fromClient(err)
	}
	var notes []string
	err = c.withClient(c.ctx, func(rpc *client.Client) (failed error) {
		steps, notes, failed = request.plan(rpc)
		return failed
	})
	if err != nil {
		return nil, fromClient(err)
	}
	for i := range steps {
		report.Steps = append(report.Steps, planStep{steps[i], stepPlanned})
	}
	tag, err := state.ValueTag(report.Steps)
	if err != nil {
		return nil, err
	}
	report.Revision, report.Notes = revisionPrefix+strings.TrimPrefix(tag, `"`), append(report.Notes, notes...)
	return steps, c.requireRevision(func(sent string) bool { return sent == report.Revision })
}

func (c *call) previewPlan(request planRequest, report *planReport) error {
	if err := request.read(); err != nil {
		return err
	}
	return c.holding(c.s.plans.readers, func() error {
		steps, err := c.makePlan(request, report)
		report.Changed = slices.ContainsFunc(steps, func(s manifest.Step) bool { return s.Changes() })
		if err != nil || !report.Changed || c.Recheck(admin.LevelAll) != nil {
			return err
		}
		err = c.withClient(c.ctx, func(rpc *client.Client) (failed error) {
			report.Forecast, failed = ops.DryRun(rpc, manifest.Rehearsal(c.ctx, steps))
			return failed
		})
		if errors.Is(err, ops.ErrNoDryRun) {
			report.Notes = append(report.Notes, err.Error())
			return nil
		}
		return fromClient(err)
	})
}

func (c *call) runPlan(request planRequest, report *planReport) error {
	select {
	case c.s.plans.writers <- struct{}{}:
		defer func() { <-c.s.plans.writers }()
	default:
		return newError(http.StatusTooManyRequests, win32.ErrBusy, "this node already has %d requests to apply or restore: try again later", maxPlanWriters)
	}
	if err := request.read(); err != nil {
		return err
	}
	c.endTurn()
	err := c.holding(c.s.plans.running, func() error {
		if failed := c.readmit(); failed != nil {
			return failed
		}
		steps, failed := c.makePlan(request, report)
		if failed != nil {
			return failed
		}
		return c.runSteps(steps, report)
	})
	if err != nil || c.wait == 0 {
		return err
	}
	return request.await()
}

// runSteps goes on if the client disconnects, because half a plan can leave resources stopped. The
// connection may even break because of a step, if that moves the cluster's address.
func (c *call) runSteps(steps []manifest.Step, report *planReport) error {
	ctx, cancel := context.WithTimeout(c.s.stopping, requestTimeout)
	defer cancel()
	for i := range steps {
		if !slices.Contains(c.names, steps[i].Name) {
			c.mention(steps[i].Name)
		}
	}
	applier := &manifest.Applier{
		Connect:      func(ctx context.Context, _ int, fn func(*client.Client) error) error { return c.withClient(ctx, fn) },
		RetryTimeout: stepRetryTimeout, Progress: io.Discard, Report: report.record,
	}
	err := applier.Apply(ctx, steps)
	if err == nil {
		return nil
	}
	e := c.translate(fromClient(err))
	switch e.status { // clients take 400, 404 and 503 to mean that nothing has changed
	case http.StatusServiceUnavailable:
		e.status = http.StatusGatewayTimeout
	case http.StatusBadRequest, http.StatusNotFound:
		e.status = http.StatusConflict
	}
	e.Explanation = "not all steps are done: remove the cause, and send the request again"
	return e
}

// failWithPlan answers with an error that has the field plan. It returns the error.
func (c *call) failWithPlan(cause error, report *planReport) error {
	e := c.translate(cause)
	body, err := json.Marshal(struct {
		*apiError
		Plan *planReport `json:"plan"`
	}{e, report})
	if err != nil {
		return err
	}
	c.audit(e)
	c.w.Header().Set("Content-Type", "application/json")
	c.answered = true
	write(c.w, e.status, append(body, '\n'))
	return e
}
