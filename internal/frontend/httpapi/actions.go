package httpapi

import (
	"errors"
	"mime"
	"net/http"
	"strconv"
	"time"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/opnums/admin"
	"clusd/opnums/win32"
)

// outcome is the schema Outcome.
type outcome struct {
	Status string `json:"status"`
}

var (
	done    = outcome{"done"}
	pending = outcome{"pending"}
	stored  = outcome{"stored"}
)

// outcomeOf converts the result of an operation, in which two codes are not failures.
func outcomeOf(err error) (any, error) {
	switch {
	case errors.Is(err, win32.ErrIOPending):
		return pending, nil
	case errors.Is(err, win32.ErrResourcePropertiesStored):
		return stored, nil
	}
	return done, err
}

// act returns the handler of an operation without arguments.
func act(do func(*admin.Session, admin.Object, admin.Action) error) objectHandler {
	return func(c *call, o admin.Named) (any, error) { return outcomeOf(do(c.Session, o.Object, admin.Action{})) }
}

// target returns the node that the body names, or nil.
func (c *call) target() (*admin.Object, error) {
	var in struct{ Node string }
	if err := c.decode(&in); err != nil || in.Node == "" {
		return nil, err
	}
	node, err := c.find(schema.ClassNode, in.Node)
	return &node.Object, err
}

func moveGroup(c *call, group admin.Named) (any, error) {
	switch to, err := c.target(); {
	case err != nil:
		return nil, err
	case to != nil:
		return outcomeOf(c.MoveGroupTo(group.Object, *to, admin.Action{}))
	}
	return outcomeOf(c.MoveGroup(group.Object, admin.Action{}))
}

func restartResource(c *call, resource admin.Named) (any, error) {
	return pending, c.RestartResource(resource.Object)
}

func pauseNode(c *call, node admin.Named) (any, error) { return outcomeOf(c.PauseNode(node.Object)) }

func drainNode(c *call, node admin.Named) (any, error) {
	switch to, err := c.target(); {
	case err != nil:
		return nil, err
	case to != nil:
		return outcomeOf(c.DrainNodeTo(node.Object, *to, 0))
	}
	return outcomeOf(c.DrainNode(node.Object, 0))
}

func resumeNode(c *call, node admin.Named) (any, error) {
	const immediate, policy = 1, 2 // CLUSTER_NODE_RESUME_FAILBACK_TYPE
	var in struct{ Failback string }
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	switch in.Failback {
	case "", "never":
		return outcomeOf(c.ResumeNode(node.Object))
	case "immediate":
		return outcomeOf(c.ResumeNodeWithFailback(node.Object, immediate))
	case "policy":
		return outcomeOf(c.ResumeNodeWithFailback(node.Object, policy))
	}
	return nil, invalid("failback takes never, immediate or policy, not %.40q", in.Failback)
}

func setMaintenance(c *call, o admin.Named) (any, error) {
	var in struct{ Enabled *bool }
	if err := c.decode(&in); err != nil {
		return nil, err
	}
	if in.Enabled == nil {
		return nil, invalid("the body needs the field enabled")
	}
	c.mention("enabled=" + strconv.FormatBool(*in.Enabled))
	return outcomeOf(c.SetMaintenance(o.Object, *in.Enabled))
}

func createBackup(c *call) (any, error) {
	b, err := c.Backup()
	if err != nil {
		return nil, err
	}
	h := c.w.Header()
	h.Set("Content-Type", "application/octet-stream")
	h.Set("Content-Length", strconv.Itoa(len(b.Data)))
	h.Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": b.Manifest.FileName()}))
	c.answered = true
	write(c.w, http.StatusOK, b.Data)
	return nil, nil
}

// backupStatus is the schema BackupStatus.
type backupStatus struct {
	Last time.Time `json:"last,omitzero"`
	Age  *float64  `json:"ageSeconds,omitempty"`
}

// getBackupStatus reports the later of this node's last scheduled backup and the last one that a
// client requested from any node.
func getBackupStatus(c *call) (any, error) {
	const historyLen = 8192 // all of it
	var status backupStatus
	if c.s.cfg.LastBackup != nil {
		status.Last = c.s.cfg.LastBackup()
	}
	events, err := c.s.cfg.DB.History(c.ctx, registry.HistoryFilter{Asked: true, Since: status.Last}, historyLen)
	for i := range events {
		if e := &events[i]; e.Who.Call == "Backup" && e.Time.After(status.Last) {
			status.Last = e.Time
		}
	}
	if !status.Last.IsZero() {
		status.Age = new(max(0, time.Since(status.Last).Seconds()))
	}
	return status, err
}
