package recorder

import (
	"context"
	"net"
	"time"

	"clusd/internal/api/recording"
	"clusd/internal/winproto/cim"
	"clusd/msrpc/auth"
)

// Namespace returns the result of open. While calls are recorded, so are the operations on that
// namespace, and a failure to open it. DCOM and WS-Management open a namespace for each operation.
func (r *Recorder) Namespace(name string, id *auth.Identity, from net.Addr, open func() (cim.Namespace, error)) (cim.Namespace, error) {
	if !r.Tracing() {
		return open()
	}
	n := &namespace{recorder: r, name: name, id: id, from: from}
	began := time.Now()
	var err error
	if n.Namespace, err = open(); err != nil {
		n.add("Open", began, nil, nil, err)
		return nil, err
	}
	return n, nil
}

// namespace records the operations on a namespace.
type namespace struct {
	cim.Namespace
	recorder *Recorder
	name     string
	id       *auth.Identity
	from     net.Addr
}

// add records an operation. It leaves out the message of an error, which may quote a value.
func (n *namespace) add(method string, began time.Time, in, out object, err error) {
	call := newCall(recording.CIM, began, n.from, n.id)
	call.Method, call.Object = method, n.name
	if e := cim.AsError(err); e != nil {
		call.Status, call.Result, out = e.HRESULT(), e.Status.String(), nil
	}
	n.recorder.add(call, in, out)
}

// record runs an operation and records it. describe is called only if the operation succeeds.
func record[T any](n *namespace, method string, in object, run func() (T, error), describe func(T) object) (T, error) {
	began := time.Now()
	result, err := run()
	var out object
	if err == nil {
		out = describe(result)
	}
	n.add(method, began, in, out, err)
	return result, err
}

func (n *namespace) Class(ctx context.Context, name string) (*cim.Class, error) {
	return record(n, "Class", object{"Class": name}, func() (*cim.Class, error) { return n.Namespace.Class(ctx, name) },
		func(c *cim.Class) object { return describeClasses([]*cim.Class{c}) })
}

func (n *namespace) Classes(ctx context.Context, superclass string, deep bool) ([]*cim.Class, error) {
	return record(n, "Classes", object{"Superclass": superclass, "Deep": deep},
		func() ([]*cim.Class, error) { return n.Namespace.Classes(ctx, superclass, deep) }, describeClasses)
}

func (n *namespace) Instance(ctx context.Context, path cim.Path) (*cim.Instance, error) {
	return record(n, "Instance", object{"Path": showQuery(path.String())},
		func() (*cim.Instance, error) { return n.Namespace.Instance(ctx, path) }, describeInstance)
}

func (n *namespace) Instances(ctx context.Context, class string, deep bool) ([]*cim.Instance, error) {
	return record(n, "Instances", object{"Class": class, "Deep": deep},
		func() ([]*cim.Instance, error) { return n.Namespace.Instances(ctx, class, deep) }, describeInstances)
}

func (n *namespace) Put(ctx context.Context, inst *cim.Instance) (*cim.Instance, error) {
	return record(n, "Put", describeInstance(inst), func() (*cim.Instance, error) { return n.Namespace.Put(ctx, inst) }, describeInstance)
}

func (n *namespace) Query(ctx context.Context, query string) (*cim.Result, error) {
	return record(n, "Query", object{"Query": showQuery(query)}, func() (*cim.Result, error) { return n.Namespace.Query(ctx, query) },
		func(r *cim.Result) object {
			if r.Classes != nil {
				return describeClasses(r.Classes)
			}
			return describeInstances(r.Instances)
		})
}

func (n *namespace) Subscribe(ctx context.Context, query string) (cim.Subscription, error) {
	in := object{"Query": showQuery(query)}
	s, err := record(n, "Subscribe", in, func() (cim.Subscription, error) { return n.Namespace.Subscribe(ctx, query) },
		func(cim.Subscription) object { return nil })
	if err != nil {
		return nil, err
	}
	return &subscription{s, n, in}, nil
}

func (n *namespace) Associators(ctx context.Context, path cim.Path, filter cim.AssociationFilter) ([]*cim.Instance, error) {
	return record(n, "Associators", object{"Path": showQuery(path.String()), "Filter": filter},
		func() ([]*cim.Instance, error) { return n.Namespace.Associators(ctx, path, filter) }, describeInstances)
}

func (n *namespace) References(ctx context.Context, path cim.Path, filter cim.AssociationFilter) ([]*cim.Instance, error) {
	return record(n, "References", object{"Path": showQuery(path.String()), "Filter": filter},
		func() ([]*cim.Instance, error) { return n.Namespace.References(ctx, path, filter) }, describeInstances)
}

func (n *namespace) Invoke(ctx context.Context, path cim.Path, method string, in *cim.Instance) (*cim.Instance, error) {
	return record(n, "Invoke", object{"Path": showQuery(path.String()), "Method": method, "Arguments": describeInstance(in)},
		func() (*cim.Instance, error) { return n.Namespace.Invoke(ctx, path, method, in) }, describeInstance)
}

// subscription records the events that a client takes.
type subscription struct {
	cim.Subscription
	of    *namespace
	query object
}

func (s *subscription) Take(ctx context.Context, count int) ([]*cim.Instance, error) {
	began := time.Now()
	events, err := s.Subscription.Take(ctx, count)
	if s.of.recorder.Tracing() && (len(events) > 0 || err != nil) {
		s.of.add("Events", began, s.query, describeInstances(events), err)
	}
	return events, err
}

// describeClasses names classes. Their definitions are part of clusd.
func describeClasses(classes []*cim.Class) object {
	names := make([]string, len(classes))
	for i, c := range classes {
		names[i] = c.Name
	}
	return object{"Classes": names}
}

func describeInstances(instances []*cim.Instance) object {
	list := make([]object, len(instances))
	for i, inst := range instances {
		list[i] = describeInstance(inst)
	}
	return object{"Instances": list}
}

// describeInstance returns the properties of an instance, and its class as __CLASS.
func describeInstance(inst *cim.Instance) object {
	if inst == nil {
		return nil
	}
	o := object{"__CLASS": inst.Class.Name}
	for i, v := range inst.Values {
		p := &inst.Class.Properties[i]
		o[p.Name] = describeCIM(p.Name, p.Type, v)
	}
	return o
}

// describeCIM describes the value of a property or parameter.
func describeCIM(name string, t cim.Type, v cim.Value) any {
	switch v := v.(type) {
	case nil, bool:
		return v
	case *cim.Instance:
		return describeInstance(v)
	case []uint8: // such as the buffer of a control code
		return propertyList(v)
	case []int8, []uint16, []int16: // may be text
		return recording.Withheld
	case string:
		return describeCIMText(name, t.Elem(), v)
	}
	if elements, isArray := cim.Elements(v); isArray {
		list := make([]any, len(elements))
		for i, e := range elements {
			list[i] = describeCIM(name, t, e)
		}
		return list
	}
	if !showsNumber(name) {
		return recording.Withheld
	}
	return v
}

// describeCIMText also keeps references and times. The type may come from a client, so the text
// must have the form of that type.
func describeCIMText(name string, t cim.Type, text string) string {
	if t == cim.Reference {
		if path, err := cim.ParsePath(text); err == nil && !path.IsClass() {
			return showQuery(path.String())
		}
	}
	if t == cim.DateTime {
		if _, err := cim.ParseDateTime(text); err == nil {
			return text
		}
	}
	return showValue(name, text)
}
