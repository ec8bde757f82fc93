package mscluster

import (
	"fmt"
	"slices"

	"clusd/internal/winproto/cim"
)

// record reads the properties of a row on demand, each column at most once. It implements
// wql.Object.
type record struct {
	row
	call   *call
	values values
	loaded uint64 // bit n-otherColumn is set once column n was read
	err    error  // the first error of a column
}

func (c *call) record(r row) *record {
	rec := &record{row: r, call: c, values: make(values, len(r.table.class.Properties))}
	for n, i := range r.table.class.Keys() {
		rec.values[i] = r.keys[n]
	}
	return rec
}

// Class returns the class of the instance.
func (r *record) Class() *cim.Class { return r.table.class }

// Path returns the full path of the instance.
func (r *record) Path() cim.Path {
	p := r.path()
	p.Server, p.Namespace = r.call.NodeName(), r.call.model.name
	return p
}

// Get returns the value of a property, or nil if there is none.
func (r *record) Get(property string) cim.Value {
	i := r.table.class.Index(property)
	if i < 0 {
		return nil
	}
	r.load(r.table.columnOf[i])
	return r.values[i]
}

func (r *record) load(n int) {
	bit := uint64(1) << (n - otherColumn)
	if r.loaded&bit != 0 || r.err != nil {
		return
	}
	r.loaded |= bit
	switch {
	case n >= 0:
		r.err = r.loadColumn(&r.table.columns[n])
	case n == otherColumn && r.table.properties != nil:
		r.err = r.table.properties.load(r)
	}
}

func (r *record) loadColumn(col *column) error {
	list, err := col.read(r.call, r.row)
	if err != nil || list == nil {
		return err
	}
	for n, i := range col.indexes {
		p := &r.table.class.Properties[i]
		if r.values[i], err = cim.Convert(list[n], p.Type); err != nil {
			return fmt.Errorf("read %s of %s: %w", p.Name, r.path(), err)
		}
	}
	return nil
}

// instance returns the record as an instance of its class, or of a projection of its class.
func (r *record) instance(class *cim.Class) (*cim.Instance, error) {
	if class == r.table.class {
		for _, n := range r.table.columnOf {
			r.load(n)
		}
		return &cim.Instance{Class: class, Values: r.values}, r.err
	}
	inst := cim.NewInstance(class)
	for i := range class.Properties {
		inst.Values[i] = r.Get(class.Properties[i].Name)
	}
	return inst, r.err
}

// instance reads all properties of a row.
func (c *call) instance(r row) (*cim.Instance, error) { return c.record(r).instance(r.table.class) }

// instances reads all properties of some rows.
func (c *call) instances(rows []row) ([]*cim.Instance, error) {
	list := slices.Grow([]*cim.Instance{}, len(rows))
	for _, r := range rows {
		if err := c.mayAdd(len(list)); err != nil {
			return nil, err
		}
		inst, err := c.instance(r)
		if err != nil {
			return nil, err
		}
		list = append(list, inst)
	}
	return list, nil
}
