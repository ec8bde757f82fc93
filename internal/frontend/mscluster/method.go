package mscluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"clusd/clusdb"
	"clusd/clusdb/schema"
	"clusd/internal/api/health"
	"clusd/internal/text/redact"
	"clusd/internal/winproto/cim"
	"clusd/internal/winproto/refusal"
	"clusd/opnums/admin"
	"clusd/opnums/property"
	"clusd/opnums/proplist"
	"clusd/opnums/win32"
)

const maxWait = 10 * time.Minute // limits the parameter TimeOut

// method implements a method of a class. If it returns a uint32, ReturnValue defaults to 0.
type method struct {
	run        func(*invocation) error
	readOnly   bool // read access suffices, and the call is not audited
	takesFlags bool // run passes the argument Flags on
}

// changes returns a method that needs full access.
func changes(run func(*invocation) error) method { return method{run: run} }

// reads returns a method that needs read access. It runs on one snapshot.
func reads(run func(*invocation) error) method {
	return method{readOnly: true, run: func(m *invocation) error { return m.view(func() error { return run(m) }) }}
}

// invocation is one call of a method.
type invocation struct {
	*call
	self    row           // the instance; only table is set for a static method
	in, out *cim.Instance // nil if the method has no such parameters

	guests *admin.GuestObserver // set by guestTransition
}

// arg returns an argument, or the zero value if it is null.
func arg[T any](m *invocation, name string) T {
	v, _ := m.in.Get(name).(T)
	return v
}

// object finds the cluster object that an argument names.
func (m *invocation) object(class schema.Class, parameter string) (admin.Object, error) {
	name := arg[string](m, parameter)
	if name == "" {
		return admin.Object{}, cim.Errorf(cim.InvalidMethodParameters, "the parameter %s is required", parameter)
	}
	return m.find(class, name)
}

// find finds a cluster object, and names it in the error.
func (c *call) find(class schema.Class, name string) (admin.Object, error) {
	o, err := c.Find(class, name)
	if err != nil {
		return admin.Object{}, fmt.Errorf("find %.200q: %w", name, err)
	}
	return o.Object, nil
}

// onSelf returns a method that applies an operation to its instance.
func onSelf(do func(*admin.Session, admin.Object) error) method {
	return changes(func(m *invocation) error { return do(m.Session, m.self.Object) })
}

// withObject returns a method that applies an operation to its instance and to the object that an
// argument names.
func withObject(class schema.Class, parameter string, do func(s *admin.Session, self, other admin.Object) error) method {
	return changes(func(m *invocation) error {
		other, err := m.object(class, parameter)
		if err != nil {
			return err
		}
		return do(m.Session, m.self.Object, other)
	})
}

// listsNames returns a method whose output NodeNames holds the names of related objects.
func listsNames(related follow) method {
	return reads(func(m *invocation) error {
		rows, err := related(m.call, m.self)
		names := make([]string, len(rows))
		for i, r := range rows {
			names[i] = r.Name
		}
		return errors.Join(err, m.out.Set("NodeNames", names))
	})
}

func rename(m *invocation) error { return m.Rename(m.self.Object, arg[string](m, "NewName")) }

func (n *namespace) Invoke(ctx context.Context, path cim.Path, name string, in *cim.Instance) (*cim.Instance, error) {
	operation := "Invoke"
	if class := n.model.class(path.Class); class != nil && class.Method(name) != nil {
		operation = class.Name + "." + class.Method(name).Name
	}
	m := new(invocation)
	err := n.serve(ctx, operation, func(c *call) error {
		m.call = c
		return m.invoke(path, name, in)
	})
	if err != nil {
		return nil, err
	}
	return m.out, nil
}

func (m *invocation) invoke(path cim.Path, name string, in *cim.Instance) error {
	declared, impl, err := m.findMethod(path.Class, name)
	if err != nil {
		return err
	}
	m.mention(path.String())
	if !impl.readOnly {
		if err = m.admitChange(); err != nil {
			return err
		}
	}
	if err = m.bindArguments(declared, in); err != nil {
		return err
	}
	if err = m.checkFlags(impl); err != nil {
		return err
	}
	if !declared.IsStatic() {
		if err = m.view(func() (failed error) {
			m.self, failed = m.resolve(path)
			return failed
		}); err != nil {
			return err
		}
	}
	if output := declared.Output(); output != nil {
		if m.out = cim.NewInstance(output); declared.Returns == cim.Uint32 {
			m.out.Values[output.Index(cim.ReturnValue)] = uint32(0)
		}
	}
	return impl.run(m)
}

// findMethod returns the declaration and the implementation of a method.
func (m *invocation) findMethod(className, name string) (*cim.Method, method, error) {
	class, err := m.class(className)
	if err != nil {
		return nil, method{}, err
	}
	declared := class.Method(name)
	if declared == nil {
		m.refuse(refusal.Method, class.Name+"."+name)
		return nil, method{}, cim.Errorf(cim.MethodNotFound, "%s has no method %.100q", class.Name, name)
	}
	if m.self.table = m.model.table(class.Name); m.self.table != nil {
		if impl, ok := m.self.table.methods[declared.Name]; ok {
			return declared, impl, nil
		}
	}
	m.refuse(refusal.Method, m.operation)
	return nil, method{}, cim.Errorf(cim.MethodNotAvailable, "clusd does not implement %s", m.operation)
}

// bindArguments converts the arguments to the declared types. An undeclared argument is accepted
// only if it asks for nothing, because versions of Windows differ in their optional parameters.
func (m *invocation) bindArguments(declared *cim.Method, in *cim.Instance) error {
	if input := declared.Input(); input != nil {
		m.in = cim.NewInstance(input)
	}
	if in == nil {
		return nil
	}
	for i, v := range in.Values {
		name := in.Class.Properties[i].Name
		if m.in == nil || m.in.Class.Index(name) < 0 {
			if v == nil || slices.Contains([]string{"", "0", "false"}, cim.Text(v)) {
				continue
			}
			m.refuse(refusal.Method, m.operation+"("+name+")")
			return cim.Errorf(cim.InvalidMethodParameters, "%s has no parameter %.100q", m.operation, name)
		}
		if err := m.in.Set(name, v); err != nil {
			return cim.Errorf(cim.InvalidMethodParameters, "%w", err)
		}
		if text := arg[string](m, name); text != "" && !redact.IsPassword(name) {
			m.mention(text)
		}
		if err := checkText(append(slices.Clip(arg[[]string](m, name)), arg[string](m, name))...); err != nil {
			return err
		}
	}
	return nil
}

// checkFlags notes the bits of the arguments Flags and Options that the method would ignore. It
// refuses them if the method makes a change, which might not be the one that the client wants.
func (m *invocation) checkFlags(impl method) error {
	if m.in == nil {
		return nil
	}
	const cleanUp = 1 // OpenStack sets this option of a deletion, and clusd leaves nothing behind
	unknown := arg[uint32](m, "Options") &^ cleanUp
	if !impl.takesFlags {
		unknown |= arg[uint32](m, "Flags")
	}
	if unknown == 0 {
		return nil
	}
	m.refuse(refusal.Flag, fmt.Sprintf("%s: flags %#x", m.operation, unknown))
	if impl.readOnly {
		return nil
	}
	return cim.Errorf(cim.InvalidParameter, "clusd does not implement the flags %#x of %s", unknown, m.operation)
}

// unsupported refuses a use of a method that clusd does not implement.
func (m *invocation) unsupported(use string) error {
	m.refuse(refusal.Method, m.operation+" "+use)
	return cim.Errorf(cim.NotSupported, "clusd does not implement %s %s", m.operation, use)
}

// action returns the flags and the property list of a request to start, stop or move.
func (m *invocation) action() (a admin.Action, err error) {
	a = admin.Action{Flags: arg[uint32](m, "Flags"), Input: arg[[]byte](m, "Parameters")}
	given := arg[*cim.Instance](m, "Parameters")
	if given == nil {
		return a, nil
	}
	var list []proplist.Property
	for i, v := range given.Values {
		if p := &given.Class.Properties[i]; v != nil {
			if list, err = appendChanged(list, field{name: p.Name, syntax: syntaxOfType(p.Type)}, v, nil); err != nil {
				return a, err
			}
		}
	}
	a.Input = proplist.Append(nil, list)
	return a, nil
}

// transition returns a method that requests a change of state. If the change is still pending, the
// method waits for TimeOut seconds; without that argument it returns at once. progress returns
// ERROR_IO_PENDING until the outcome is known.
func transition(request func(*invocation, admin.Action) error, progress func(*invocation) error) method {
	return method{takesFlags: true, run: func(m *invocation) error {
		a, err := m.action()
		if err != nil {
			return err
		}
		watch := m.ns.server.cfg.DB.Watch(0)
		defer watch.Close()
		if err = request(m, a); !errors.Is(err, win32.ErrIOPending) {
			return err
		}
		timeout := min(time.Duration(arg[uint32](m, "TimeOut"))*time.Second, maxWait)
		if timeout == 0 {
			return nil
		}
		ctx, cancel := context.WithTimeout(m.ctx, timeout)
		defer cancel()
		for {
			if err = progress(m); !errors.Is(err, win32.ErrIOPending) {
				return err
			}
			if _, err = watch.Next(ctx); err != nil && !errors.Is(err, clusdb.ErrLost) {
				return fmt.Errorf("the request was accepted, but %q is still pending: %w", m.self.Name, win32.ErrTimeout)
			}
		}
	}}
}

// reaches returns the function progress of a transition to online or offline.
func reaches(goal health.Goal) func(*invocation) error {
	return func(m *invocation) error {
		result, err := m.Outcome(m.self.Object, goal)
		return outcome(result, err, fmt.Errorf("%s %q did not reach the requested state: %w", property.ClassName(m.self.Class), m.self.Name, win32.ErrResourceFailed))
	}
}

// outcome is the result of the function progress of a transition.
func outcome(result health.Result, err, otherwise error) error {
	switch {
	case err != nil || result == health.Reached:
		return err
	case result == health.Pending:
		return win32.ErrIOPending
	}
	return otherwise
}

// accepted turns ERROR_IO_PENDING into success: the request was accepted, and its work goes on.
func accepted(err error) error {
	if errors.Is(err, win32.ErrIOPending) {
		return nil
	}
	return err
}
