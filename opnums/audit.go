package opnums

import (
	"reflect"
	"strings"

	"clusd/clusdb/registry"
	"clusd/clusdb/schema"
	"clusd/internal/cluster/audit"
	"clusd/opnums/admin"
	"clusd/opnums/win32"
)

// audit logs a call that attempted a change or a backup, or was denied: the user, the address, the
// method and its objects. The resulting writes are in the history of the database.
func (c *call) audit(f framed, code win32.Status) {
	failed := code != 0 && code != win32.ErrIOPending // a pending request was accepted, and its work goes on
	outcome := audit.OutcomeOf((c.changes || c.action != "") && !c.session.InDryRun(), failed, code == win32.ErrAccessDenied)
	if outcome == "" {
		return
	}
	r := audit.Record{Who: c.Who(), Outcome: outcome, Code: uint32(code), What: c.session.Asked(), Deleted: c.session.Deleted()}
	if r.What == "" { // the call was denied early or changes the registry; its method tells the action
		r.What = c.describeHandles()
	}
	if c.action != "" {
		r.Fields = append(r.Fields, audit.Field{Key: "action", Value: c.action})
	}
	for _, arg := range c.args {
		if o, ok := arg.(interface{ self() *object }); ok {
			r.Fields = append(r.Fields, audit.Field{Key: auditKey(o.self().Class), Value: o.self().ID})
		}
	}
	in := reflect.ValueOf(f.request()).Elem()
	for _, i := range c.op.shape.texts {
		if text := reflect.Indirect(in.Field(i)); text.IsValid() && text.Len() > 0 {
			r.Names = append(r.Names, text.String())
		}
	}
	audit.Write(&c.auditLog, &r)
}

// describeHandles names the objects and keys of the handles in the request.
func (c *call) describeHandles() string {
	var labels []string
	for _, arg := range c.args {
		switch h := arg.(type) {
		case interface{ self() *object }:
			labels = append(labels, c.session.Label(admin.Object(*h.self())))
		case *key:
			_ = c.db.Local(func(tx *registry.Tx) error { // a deleted key has no path
				path, err := tx.Path(h.id)
				if err == nil {
					labels = append(labels, `key \`+path)
				}
				return err
			})
		}
	}
	return strings.Join(labels, ", ")
}

// auditKey returns the name of the log field for the ID of an object.
func auditKey(class schema.Class) string {
	switch class { //nolint:exhaustive // other classes have no handles
	case schema.ClassNode:
		return "node_id" // the field "node" names the node that logs
	case schema.ClassGroup:
		return "group"
	case schema.ClassResource:
		return "resource"
	case schema.ClassNetwork:
		return "network"
	case schema.ClassNetInterface:
		return "interface"
	}
	return "group_set"
}
