package mscluster

import (
	"context"
	"net"
	"slices"
	"strings"
	"time"

	"clusd/internal/api/names"
	"clusd/internal/winproto/cim"
	"clusd/internal/winproto/cim/wql"
	"clusd/internal/winproto/refusal"
	"clusd/msrpc/auth"
	"clusd/opnums/admin"
)

// scanTimeout limits a query or an enumeration, including the wait for its turn.
const scanTimeout = time.Minute

// namespace implements cim.Namespace for one caller.
type namespace struct {
	server   *Server
	model    *model
	identity *auth.Identity
	remote   net.Addr
	caller   admin.Caller
}

func (n *namespace) Name() string   { return n.model.name }
func (n *namespace) Server() string { return n.server.cfg.Cluster.NodeName() }

// read serves a request that reads few objects.
func read[T any](ctx context.Context, n *namespace, operation string, fn func(*call) (T, error)) (T, error) {
	return readInTurn(ctx, n, operation, nil, fn)
}

// scan serves a request that may read many objects.
func scan[T any](ctx context.Context, n *namespace, operation string, fn func(*call) (T, error)) (T, error) {
	ctx, cancel := context.WithTimeout(ctx, scanTimeout)
	defer cancel()
	return readInTurn(ctx, n, operation, n.server.scans, fn)
}

func readInTurn[T any](ctx context.Context, n *namespace, operation string, turns chan struct{}, fn func(*call) (T, error)) (T, error) {
	var result, none T
	err := n.serve(ctx, operation, func(c *call) error {
		return c.viewInTurn(turns, func() (failed error) {
			result, failed = fn(c)
			return failed
		})
	})
	if err != nil {
		return none, err
	}
	return result, nil
}

func (n *namespace) Class(ctx context.Context, name string) (*cim.Class, error) {
	return read(ctx, n, "GetClass", func(c *call) (*cim.Class, error) { return c.class(name) })
}

// class returns a class of the schema or a class of private properties.
func (c *call) class(name string) (*cim.Class, error) {
	if class := c.model.class(name); class != nil {
		return class, nil
	}
	if strings.HasPrefix(strings.ToLower(name), strings.ToLower(propertyClass)) {
		private, err := c.privateClasses()
		if err != nil {
			return nil, err
		}
		if i := slices.IndexFunc(private, func(p *cim.Class) bool { return strings.EqualFold(p.Name, name) }); i >= 0 {
			return private[i], nil
		}
	}
	c.refuse(refusal.Class, cim.NormalizeNamespace(c.model.name)+":"+name)
	return nil, cim.Errorf(cim.InvalidClass, "clusd has no class %.100q in %s", name, c.model.name)
}

func (n *namespace) Classes(ctx context.Context, superclass string, deep bool) ([]*cim.Class, error) {
	return read(ctx, n, "EnumerateClasses", func(c *call) (_ []*cim.Class, err error) {
		var super *cim.Class
		if superclass != "" {
			if super, err = c.class(superclass); err != nil {
				return nil, err
			}
		}
		private, err := c.privateClasses()
		return slices.DeleteFunc(slices.Concat(c.model.classes, private), func(class *cim.Class) bool {
			descends := super == nil || class.Super.IsA(super.Name)
			return class.Super != super && (!deep || !descends)
		}), err
	})
}

func (n *namespace) Instance(ctx context.Context, path cim.Path) (*cim.Instance, error) {
	return read(ctx, n, "GetInstance", func(c *call) (*cim.Instance, error) {
		r, err := c.resolve(path)
		if err != nil {
			return nil, err
		}
		return c.instance(r)
	})
}

func (n *namespace) Instances(ctx context.Context, name string, deep bool) ([]*cim.Instance, error) {
	return scan(ctx, n, "EnumerateInstances", func(c *call) ([]*cim.Instance, error) {
		class, err := c.class(name)
		if err != nil {
			return nil, err
		}
		var rows []row
		for _, t := range c.model.tables {
			if t.class == class || deep && t.class.IsA(class.Name) {
				more, failed := c.list(t)
				if failed != nil {
					return nil, failed
				}
				rows = append(rows, more...)
			}
		}
		return c.instances(rows)
	})
}

func (n *namespace) Associators(ctx context.Context, path cim.Path, filter cim.AssociationFilter) ([]*cim.Instance, error) {
	return scan(ctx, n, "Associators", func(c *call) ([]*cim.Instance, error) {
		return c.associated(&wql.Association{Path: path, Filter: filter})
	})
}

func (n *namespace) References(ctx context.Context, path cim.Path, filter cim.AssociationFilter) ([]*cim.Instance, error) {
	filter.ResultClass, filter.ResultRole = "", ""
	return scan(ctx, n, "References", func(c *call) ([]*cim.Instance, error) {
		return c.associated(&wql.Association{References: true, Path: path, Filter: filter})
	})
}

func (n *namespace) Query(ctx context.Context, query string) (*cim.Result, error) {
	return scan(ctx, n, "Query", func(c *call) (*cim.Result, error) {
		result := new(cim.Result)
		statement, err := wql.Parse(query)
		switch s := statement.(type) {
		case *wql.Select:
			result, err = c.selected(s)
		case *wql.Association:
			result.Instances, err = c.associated(s)
		}
		c.countRefusedQuery(query, err)
		return result, err
	})
}

// countRefusedQuery counts a query if err says that clusd does not understand it.
func (c *call) countRefusedQuery(query string, err error) {
	if e := cim.AsError(err); e != nil && slices.Contains([]cim.Status{cim.InvalidQuery, cim.NotSupported, cim.InvalidPath}, e.Status) {
		c.refuse(refusal.Query, query[:min(len(query), wql.MaxBytes)])
	}
}

// selectedClasses runs a schema query.
func (c *call) selectedClasses(s *wql.Select) (*cim.Result, error) {
	private, err := c.privateClasses()
	if err != nil {
		return nil, err
	}
	classes, err := s.SelectClasses(c.NodeName(), c.model.name, slices.Concat(c.model.classes, private))
	return &cim.Result{Classes: classes}, err
}

// selected runs a SELECT statement.
func (c *call) selected(s *wql.Select) (*cim.Result, error) {
	if s.Within != 0 {
		return nil, cim.Errorf(cim.InvalidQuery, "only an event query can have WITHIN")
	}
	if s.IsSchema() {
		return c.selectedClasses(s)
	}
	class, err := c.class(s.Class)
	if err != nil {
		return nil, err
	}
	plan, err := s.Bind(class)
	if err != nil {
		return nil, err
	}
	result := &cim.Result{Class: class, Columns: plan.Columns}
	if plan.Columns != nil {
		result.Class = class.Project(plan.Columns)
	}
	for _, t := range c.model.tables {
		if t.class.IsA(class.Name) {
			if err = c.selectFrom(t, plan, result); err != nil {
				return nil, err
			}
		}
	}
	return result, nil
}

// selectFrom adds the matching instances of one table to a result.
func (c *call) selectFrom(t *table, plan *wql.Plan, result *cim.Result) error {
	rows, err := c.candidates(t, plan, "")
	if err != nil {
		return err
	}
	shape := t.class
	if t.name == result.Class.Name {
		shape = result.Class
	} else if plan.Columns != nil {
		shape = t.class.Project(plan.Columns)
	}
	for _, r := range rows {
		rec := c.record(r)
		if !plan.Matches(rec) && rec.err == nil && c.ctx.Err() == nil {
			continue
		}
		if err = c.mayAdd(len(result.Instances)); err != nil {
			return err
		}
		inst, failed := rec.instance(shape)
		if failed != nil {
			return failed
		}
		result.Instances = append(result.Instances, inst)
	}
	return nil
}

// candidates returns the rows that may match a query. It uses an index if the query fixes a key.
// prefix precedes the names of the properties in the query.
func (c *call) candidates(t *table, plan *wql.Plan, prefix string) (rows []row, err error) {
	for _, i := range t.class.Keys() {
		key := t.class.Properties[i].Name
		wanted, fixed := plan.Candidates(prefix + key)
		if !fixed || t.indexes[key] == nil {
			continue
		}
		for _, value := range wanted {
			found, failed := c.lookup(t, key, value)
			if failed != nil {
				return nil, failed
			}
			// A reference has many spellings, and only the one that instances have can match.
			at := slices.Index(t.class.Keys(), i)
			rows = append(rows, slices.DeleteFunc(found, func(r row) bool { return !names.Equal(r.keys[at], value) })...)
		}
		return rows, nil
	}
	return c.list(t)
}
