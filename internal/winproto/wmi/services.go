package wmi

import (
	"strings"

	"clusd/internal/winproto/cim"
	"clusd/internal/winproto/dcom"
	"clusd/internal/winproto/wmio"
)

// services is an IWbemServices: a connection to one namespace ([MS-WMI] 3.1.4.3).
type services struct {
	server    *Server
	namespace string
}

func (s *services) export(c *dcom.Call) (*dcom.InterfacePointer, error) {
	return c.Export(dcom.Object{Value: s, Interfaces: []dcom.GUID{iidServices}}, iidServices)
}

// begin checks the flags of a method and opens the namespace for its caller.
func (s *services) begin(c *dcom.Call, method string, f, allowed flags) (cim.Namespace, error) {
	if err := s.server.checkFlags(c, "IWbemServices."+method, f, allowed); err != nil {
		return nil, err
	}
	return s.server.cfg.Open(c.Call, s.namespace)
}

func (s *services) openNamespace(c *dcom.Call, in *lookupIn, out *objectOut) error {
	out.Object, out.CallResult = in.Object.emptied(), in.CallResult.emptied()
	if err := s.server.checkFlags(c, "IWbemServices.OpenNamespace", in.Flags, 0); err != nil {
		return err
	}
	if in.Path.String() == "" {
		return status(cim.InvalidParameter)
	}
	return deliver(c, in.Flags, out.Object, out.CallResult, func(o *outcome) (err error) {
		o.services, err = s.server.connect(c, s.namespace+"/"+in.Path.String())
		return err
	})
}

func (s *services) getObject(c *dcom.Call, in *lookupIn, out *objectOut) error {
	out.Object, out.CallResult = in.Object.emptied(), in.CallResult.emptied()
	ns, err := s.begin(c, "GetObject", in.Flags, directRead)
	if err != nil {
		return err
	}
	return deliver(c, in.Flags, out.Object, out.CallResult, func(o *outcome) error {
		object, findErr := find(c, ns, in.Path.String(), in.Flags)
		if findErr != nil {
			return findErr
		}
		return o.setObject(object)
	})
}

// find returns the class or instance with the given path. The empty path names an empty class.
func find(c *dcom.Call, ns cim.Namespace, text string, f flags) (*wmio.Object, error) {
	convert := newConverter(ns)
	if text == "" {
		return convert.decorate(&wmio.Object{Class: new(wmio.Class)}), nil
	}
	path, err := cim.ParsePath(text)
	if err != nil {
		return nil, err
	}
	if path.IsClass() {
		class, classErr := ns.Class(c.Context(), path.Class)
		if classErr == nil {
			return convert.classObject(class), nil
		}
		if cim.AsError(classErr).Status == cim.InvalidClass {
			return nil, status(cim.NotFound)
		}
		return nil, classErr
	}
	inst, err := ns.Instance(c.Context(), path)
	if err != nil {
		return nil, err
	}
	if f.has(directRead) && !strings.EqualFold(inst.Class.Name, path.Class) {
		return nil, status(cim.NotFound)
	}
	return convert.instanceObject(inst), nil
}

func (s *services) execMethod(c *dcom.Call, in *methodIn, out *objectOut) error {
	out.Object, out.CallResult = in.Object.emptied(), in.CallResult.emptied()
	ns, err := s.begin(c, "ExecMethod", in.Flags, 0)
	if err != nil {
		return err
	}
	if in.Path.String() == "" || in.Method.String() == "" {
		return status(cim.InvalidParameter)
	}
	path, err := cim.ParsePath(in.Path.String())
	if err != nil {
		return err
	}
	var arguments *cim.Instance
	if in.Arguments != nil && len(in.Arguments.Data) > 0 {
		if arguments, err = decodeInstance(in.Arguments); err != nil {
			return err
		}
	}
	return deliver(c, in.Flags, out.Object, out.CallResult, func(o *outcome) error {
		results, invokeErr := ns.Invoke(c.Context(), path, in.Method.String(), arguments)
		if invokeErr != nil || results == nil {
			return invokeErr
		}
		return o.setObject(newConverter(ns).instanceObject(results))
	})
}
