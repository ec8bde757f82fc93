package recorder

import (
	"encoding/binary"
	"fmt"
	"net"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/oiweiwei/go-msrpc/midl/uuid"

	"clusd/internal/api/recording"
	"clusd/msrpc"
	"clusd/msrpc/auth"
	"clusd/msrpc/ndr"
	"clusd/opnums/win32"
	"clusd/opnums/wire"
)

// TraceCall implements msrpc.Tracer.
func (r *Recorder) TraceCall(c *msrpc.Call, t *msrpc.Trace) {
	call := newCall(c.Interface.Name, t.Began, c.Remote, c.Identity)
	call.Version, call.NDR64, call.Level = c.Interface.Major, c.Format.Syntax == ndr.NDR64, uint8(c.Level)
	call.Opnum, call.Fault = new(c.Opnum), uint32(t.Fault)
	if c.Local != nil {
		call.Server = c.Local.String()
	}
	if c.Object != (uuid.UUID{}) {
		call.Object = c.Object.String()
	}
	if c.Interface.Name != recording.ClusAPI {
		in, out := describeRPC(call, c, t)
		r.add(call, in, out)
		return
	}
	if in, out, wanted := describeClusAPI(call, c.Format, c.Stub, c.Reply); wanted {
		r.add(call, in, out)
	}
}

// describeRPC describes a call from the structs that its handler has passed to Describe.
func describeRPC(call *recording.Call, c *msrpc.Call, t *msrpc.Trace) (in, out object) {
	d := describer{iface: c.Interface.Name, policy: rpcPolicies[c.Interface.Name], request: reflect.Indirect(reflect.ValueOf(t.In))}
	if c.Interface.DCOM {
		d.policy = dcomPolicy
	}
	if call.Method = t.Method; t.Method == "" {
		call.Method = methodName(c.Interface.Name, c.Opnum)
	}
	if t.Fault != 0 {
		return d.parameters(t.In), nil
	}
	if t.Out == nil || len(c.Reply) < 4 {
		call.Note = "the response is not decoded"
		return d.parameters(t.In), nil
	}
	call.Status = binary.LittleEndian.Uint32(c.Reply[len(c.Reply)-4:]) // the return value comes last
	return d.parameters(t.In), d.parameters(t.Out)
}

// ClusAPIMethod returns the method of ClusAPI with an opnum, or nil.
func ClusAPIMethod(opnum, version uint16) *wire.Method {
	all := wire.Methods()
	for i := range all {
		if all[i].Opnum == opnum && slices.Contains(all[i].Versions(), version) {
			return &all[i]
		}
	}
	return nil
}

// describeClusAPI describes a call from its stubs. call has the opnum and the fault, and gets the
// method and the status. wanted is false for a call that is not to be recorded.
func describeClusAPI(call *recording.Call, f ndr.Format, stub, reply []byte) (in, out object, wanted bool) {
	m := ClusAPIMethod(*call.Opnum, f.Version)
	if m == nil {
		return nil, nil, true
	}
	call.Method = m.API
	request, response := reflect.New(reflect.TypeOf(m.In)), reflect.New(reflect.TypeOf(m.Out))
	if _, err := ndr.Decode(stub, f, request.Interface()); err != nil {
		call.Note = fmt.Sprintf("the request of %d bytes is not decoded", len(stub))
		return nil, nil, true
	}
	d := describer{iface: recording.ClusAPI, policy: rpcPolicies[recording.ClusAPI], request: request.Elem()}
	if code, ok := numberOf(d.request, "ControlCode"); ok {
		if isOwnControl(code) {
			return nil, nil, false
		}
		call.Control = controlLabel(code)
	}
	in = d.fields(d.request)
	if call.Fault != 0 {
		return in, nil, true
	}
	f.BigEndian = false
	if _, err := ndr.Decode(reply, f, response.Interface()); err != nil {
		call.Note = fmt.Sprintf("the response of %d bytes is not decoded", len(reply))
		return in, nil, true
	}
	if call.Status, _ = numberOf(response.Elem(), "Status"); call.Status != 0 {
		call.Result = win32.Status(call.Status).Name()
	}
	return in, d.fields(response.Elem()), true
}

// DescribeClusAPI returns a call of ClusAPI as a recording would have it, without its time and its
// caller. A replay compares the result with the recorded call.
func DescribeClusAPI(opnum uint16, f ndr.Format, stub, reply []byte, fault msrpc.Fault) (*recording.Call, error) {
	call := &recording.Call{Interface: recording.ClusAPI, Version: f.Version, NDR64: f.Syntax == ndr.NDR64, Opnum: &opnum, Fault: uint32(fault)}
	in, out, _ := describeClusAPI(call, f, stub, reply)
	_, err := encodeCall(call, in, out)
	return call, err
}

// TraceLogon implements msrpc.Tracer. The reason for a refusal is only in the audit log, because it
// may quote a password that was typed as the user's name.
func (r *Recorder) TraceLogon(from net.Addr, id *auth.Identity, authType uint8) {
	call := newCall(recording.Connection, time.Now(), from, id)
	call.Method = "logon"
	if id == nil {
		call.Status, call.Result = uint32(win32.ErrAccessDenied), win32.ErrAccessDenied.Name()
		r.add(call, nil, nil)
		return
	}
	r.add(call, object{"AuthType": authType, "ClientVersion": id.ClientVersion}, nil)
}

// TraceUnknownInterface implements msrpc.Tracer.
func (r *Recorder) TraceUnknownInterface(from net.Addr, iface msrpc.SyntaxID) {
	call := newCall(recording.Connection, time.Now(), from, nil)
	call.Method, call.Fault = "find interface", uint32(msrpc.FaultUnkIf)
	r.add(call, object{"Interface": fmt.Sprintf("%s v%d.%d", iface.ID.String(), iface.Major, iface.Minor)}, nil)
}

// methodNames lists by opnum the methods of the interfaces whose handlers know no names. A dash
// stands for an opnum that is not used on the wire.
var methodNames = map[string]string{
	"epm":                 "ept_insert ept_delete ept_lookup ept_map ept_lookup_handle_free ept_inq_object ept_mgmt_delete",
	"mgmt":                "inq_if_ids inq_stats is_server_listening stop_server_listening inq_princ_name",
	"IObjectExporter":     "ResolveOxid SimplePing ComplexPing ServerAlive ResolveOxid2 ServerAlive2",
	"IActivation":         "RemoteActivation",
	"IRemoteSCMActivator": "- - - RemoteGetClassObject RemoteCreateInstance",
	"IRemUnknown":         "- - - RemQueryInterface RemAddRef RemRelease",
	"IRemUnknown2":        "- - - RemQueryInterface RemAddRef RemRelease RemQueryInterface2",
	"IClusterCleanup":     "- - - CleanUpEvictedNode ClearPR",
	"IClusterLog":         "- - - GenerateClusterLog GenerateTimeSpanLog GenerateClusterLogInLocalTime GenerateTimeSpanLogInLocalTime",
	"IWbemLevel1Login":    "- - - EstablishPosition RequestChallenge WBEMLogin NTLMLogin",
	"IWbemLoginClientID":  "- - - SetClientInfo",
	"IWbemServices": `- - - OpenNamespace CancelAsyncCall QueryObjectSink GetObject GetObjectAsync PutClass PutClassAsync DeleteClass
		DeleteClassAsync CreateClassEnum CreateClassEnumAsync PutInstance PutInstanceAsync DeleteInstance DeleteInstanceAsync
		CreateInstanceEnum CreateInstanceEnumAsync ExecQuery ExecQueryAsync ExecNotificationQuery ExecNotificationQueryAsync
		ExecMethod ExecMethodAsync`,
	"IEnumWbemClassObject": "- - - Reset Next NextAsync Clone Skip",
	"IWbemFetchSmartEnum":  "- - - GetSmartEnum",
	"IWbemWCOSmartEnum":    "- - - Next",
	"IWbemCallResult":      "- - - GetResultObject GetResultString GetResultServices GetCallStatus",
}

// methodName returns the name of a method, or "".
func methodName(iface string, opnum uint16) string {
	if list := strings.Fields(methodNames[iface]); int(opnum) < len(list) {
		return strings.TrimPrefix(list[opnum], "-")
	}
	return ""
}
