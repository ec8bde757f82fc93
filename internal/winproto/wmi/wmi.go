// Package wmi serves CIM namespaces over the WMI Remote Protocol ([MS-WMI]), as objects of package
// dcom. It has no knowledge of the cluster, and leaves access checks to the namespaces.
//
// Every operation finishes before its call returns, even if the client asks to "return
// immediately": the enumerator or call result that it gets is complete. Only the enumerator of an
// event query waits. The methods that would call the client back are refused.
package wmi

import (
	"errors"
	"fmt"

	"clusd/internal/winproto/cim"
	"clusd/internal/winproto/dcom"
	"clusd/internal/winproto/refusal"
	"clusd/msrpc"
)

// Config configures a Server.
type Config struct {
	// Open returns a namespace as the caller sees it, or an error if the caller may not read it. The
	// name is normalized. Open runs for every operation, so that changed rights apply at once.
	Open func(c *msrpc.Call, namespace string) (cim.Namespace, error)
	// Refusals counts the methods and options that are not served. It may be nil.
	Refusals *refusal.Log
}

// Server provides the class and the interfaces of WMI to a dcom.Server.
type Server struct{ cfg Config }

// New creates a server.
func New(cfg Config) *Server { return &Server{cfg} }

var (
	clsidLevel1Login = dcom.MustGUID("8bc3f05e-d86b-11d0-a075-00c04fb68820")
	clsidClassObject = dcom.MustGUID("4590f812-1d3a-11d0-891f-00aa004b2e24")

	iidLevel1Login    = dcom.MustGUID("f309ad18-d86a-11d0-a075-00c04fb68820")
	iidLoginClientID  = dcom.MustGUID("d4781cd6-e5d3-44df-ad94-930efe48a887")
	iidServices       = dcom.MustGUID("9556dc99-828c-11cf-a37e-00aa003240c7")
	iidEnumerator     = dcom.MustGUID("027947e1-d731-11ce-a357-000000000001")
	iidFetchSmartEnum = dcom.MustGUID("1c1c45ee-4395-11d2-b60b-00104b703efd")
	iidSmartEnum      = dcom.MustGUID("423ec01e-2e35-11d2-b604-00104b703efd")
	iidCallResult     = dcom.MustGUID("44aca675-e8fc-11d0-a07c-00c04fb68820")
	iidClassObject    = dcom.MustGUID("dc12a681-737f-11cf-884d-00aa004b2e24")
)

// Class returns the class that clients activate first.
func (s *Server) Class() dcom.Class {
	return dcom.Class{Name: "WbemLevel1Login", CLSID: clsidLevel1Login, New: s.activate}
}

// Interfaces returns the interfaces of WMI's objects. All require packet privacy.
func (s *Server) Interfaces() []*dcom.Interface {
	type methods = map[uint16]dcom.Method
	return []*dcom.Interface{
		{Name: "IWbemLevel1Login", IID: iidLevel1Login, Methods: methods{
			3: handle((*Server).establishPosition),
			4: handle((*Server).requestChallenge),
			5: handle((*Server).wbemLogin),
			6: handle((*Server).ntlmLogin),
		}},
		{Name: "IWbemLoginClientID", IID: iidLoginClientID, Methods: methods{3: handle((*Server).setClientInfo)}},
		{Name: "IWbemServices", IID: iidServices, Methods: methods{
			3:  handle((*services).openNamespace),
			4:  refuse[resultOut](s, "IWbemServices.CancelAsyncCall"),
			5:  refuse[pointerOut](s, "IWbemServices.QueryObjectSink"),
			6:  handle((*services).getObject),
			7:  refuse[resultOut](s, "IWbemServices.GetObjectAsync"),
			8:  refuse[pointerOut](s, "IWbemServices.PutClass"),
			9:  refuse[resultOut](s, "IWbemServices.PutClassAsync"),
			10: refuse[pointerOut](s, "IWbemServices.DeleteClass"),
			11: refuse[resultOut](s, "IWbemServices.DeleteClassAsync"),
			12: handle((*services).createClassEnum),
			13: refuse[resultOut](s, "IWbemServices.CreateClassEnumAsync"),
			14: handle((*services).putInstance),
			15: refuse[resultOut](s, "IWbemServices.PutInstanceAsync"),
			16: refuse[pointerOut](s, "IWbemServices.DeleteInstance"),
			17: refuse[resultOut](s, "IWbemServices.DeleteInstanceAsync"),
			18: handle((*services).createInstanceEnum),
			19: refuse[resultOut](s, "IWbemServices.CreateInstanceEnumAsync"),
			20: handle((*services).execQuery),
			21: refuse[resultOut](s, "IWbemServices.ExecQueryAsync"),
			22: handle((*services).execNotificationQuery),
			23: refuse[resultOut](s, "IWbemServices.ExecNotificationQueryAsync"),
			24: handle((*services).execMethod),
			25: refuse[resultOut](s, "IWbemServices.ExecMethodAsync"),
		}},
		{Name: "IEnumWbemClassObject", IID: iidEnumerator, Methods: methods{
			3: handleStored(s, (*enumerator).reset),
			4: handle(s.nextObjects),
			5: refuse[resultOut](s, "IEnumWbemClassObject.NextAsync"),
			6: handleStored(s, (*enumerator).clone),
			7: handleStored(s, (*enumerator).skip),
		}},
		{Name: "IWbemFetchSmartEnum", IID: iidFetchSmartEnum, Methods: methods{3: handleStored(s, (*enumerator).getSmartEnum)}},
		{Name: "IWbemWCOSmartEnum", IID: iidSmartEnum, Methods: methods{3: handleStored(s, (*smartEnum).next)}},
		{Name: "IWbemCallResult", IID: iidCallResult, Methods: methods{
			3: handleStored(s, (*outcome).getObject),
			4: handleStored(s, (*outcome).getString),
			5: handleStored(s, (*outcome).getServices),
			6: handleStored(s, (*outcome).getStatus),
		}},
	}
}

// The results that package cim has no status for ([MS-WMI] 2.2.11).
const (
	noMoreObjects           dcom.HRESULT = 0x00000001 // WBEM_S_FALSE
	timedOut                dcom.HRESULT = 0x00040004 // WBEM_S_TIMEDOUT
	invalidContext          dcom.HRESULT = 0x80041007
	invalidObject           dcom.HRESULT = 0x8004100F
	invalidOperation        dcom.HRESULT = 0x80041016
	unsupportedPutExtension dcom.HRESULT = 0x8004103D
)

// status returns the error of a CIM status. WMI has no room for a message.
func status(s cim.Status) error { return dcom.HRESULT(s.HRESULT()) }

// resultOf returns the HRESULT that a client gets for an error.
func resultOf(err error) dcom.HRESULT {
	if err == nil {
		return dcom.OK
	}
	if errors.Is(err, dcom.OutOfMemory) {
		return dcom.HRESULT(cim.QuotaExceeded.HRESULT())
	}
	if result, ok := errors.AsType[dcom.HRESULT](err); ok {
		return result
	}
	return dcom.HRESULT(cim.AsError(err).HRESULT())
}

// response is a pointer to the struct of a method's out parameters.
type response[Out any] interface {
	*Out
	setResult(result dcom.HRESULT)
}

// handle adapts a method whose error becomes the HRESULT of the response, never an RPC fault. A
// method reports a success other than nil, such as noMoreObjects, as its error too.
func handle[T, In, Out any, P response[Out]](method func(T, *dcom.Call, *In, P) error) dcom.Method {
	return dcom.Handle(func(c *dcom.Call, object T, in *In, out *Out) error {
		P(out).setResult(resultOf(method(object, c, in, out)))
		return nil
	})
}

// handleStored is handle for the methods of a stored result. A result can outlive its caller's
// access, so each call checks that again.
func handleStored[T, In, Out any, P response[Out]](s *Server, method func(T, *dcom.Call, *In, P) error) dcom.Method {
	return handle(func(object T, c *dcom.Call, in *In, out P) error {
		if err := s.mayRead(c); err != nil {
			return err
		}
		return method(object, c, in, out)
	})
}

// mayRead returns an error if the caller has no access.
func (s *Server) mayRead(c *dcom.Call) error {
	_, err := s.cfg.Open(c.Call, defaultNamespace)
	return err
}

// refuse returns a method that is counted and fails with WBEM_E_NOT_SUPPORTED.
func refuse[Out any, P response[Out]](s *Server, name string) dcom.Method {
	return handle(func(_ any, c *dcom.Call, _ *struct{}, _ P) error {
		s.refused(c, name)
		return status(cim.NotSupported)
	})
}

func (s *Server) refused(c *dcom.Call, what string) {
	s.cfg.Refusals.Add(refusal.Method, what, refusal.Host(c.Remote))
}

// flags is the parameter lFlags ([MS-WMI] 2.2.5, 2.2.6, 2.2.9).
type flags uint32

const (
	shallow           flags = 0x001
	prototype         flags = 0x002
	updateOnly        flags = 0x001
	createOnly        flags = 0x002
	returnImmediately flags = 0x010
	forwardOnly       flags = 0x020
	sendStatus        flags = 0x080
	ensureLocatable   flags = 0x100
	directRead        flags = 0x200

	// ignoredFlags are the reserved flags, and the request for amended qualifiers: no class has any.
	ignoredFlags flags = 0x40 | 0x1F000 | 0x20000 | 0x100000

	// harmlessFlags change nothing in a method that has no use for them. Their bits also cover
	// WBEM_FLAG_UPDATE_SAFE_MODE and the options of a connection in wbemcli.h.
	harmlessFlags = forwardOnly | sendStatus | ensureLocatable | directRead
)

func (f flags) has(mask flags) bool { return f&mask != 0 }

// checkFlags notes flags other than the allowed ones and those that all methods accept. It refuses
// them unless they are harmless. method includes its interface.
func (s *Server) checkFlags(c *dcom.Call, method string, f, allowed flags) error {
	unknown := f &^ (allowed | returnImmediately | ignoredFlags)
	if unknown != 0 {
		s.refused(c, fmt.Sprintf("%s with the flags %#x", method, uint32(unknown)))
	}
	if unknown&^harmlessFlags != 0 {
		return status(cim.InvalidParameter)
	}
	return nil
}
