package msrpc

import "fmt"

// Fault is the status of a fault PDU ([C706] appendix N, [MS-RPCE] 2.2.2.8). A handler that
// returns one, wrapped or not, makes the server answer with it.
type Fault uint32

// The faults that the runtime and its handlers send.
const (
	FaultAccessDenied    Fault = 0x00000005 // ERROR_ACCESS_DENIED, also for failed authentication
	FaultBadStub         Fault = 0x000006f7 // RPC_X_BAD_STUB_DATA
	FaultCantPerform     Fault = 0x000006d8 // EPT_S_CANT_PERFORM_OP
	faultNoCallActive    Fault = 0x000006bd // RPC_S_NO_CALL_ACTIVE
	FaultSecPackage      Fault = 0x00000721 // RPC_S_SEC_PKG_ERROR, a PDU failed verification
	FaultInvalidTag      Fault = 0x1c000006 // nca_s_fault_invalid_tag, a union's discriminant
	FaultCancel          Fault = 0x1c00000d // nca_s_fault_cancel, the call was cancelled or its outcome is unknown
	FaultUnspec          Fault = 0x1c000012 // nca_s_fault_unspec, a handler failed or panicked
	FaultContextMismatch Fault = 0x1c00001a // nca_s_fault_context_mismatch, unknown context handle
	FaultNoMemory        Fault = 0x1c00001b // nca_s_fault_remote_no_memory, a memory limit is reached
	FaultOpRange         Fault = 0x1c010002 // nca_s_op_rng_error, no such operation
	FaultUnkIf           Fault = 0x1c010003 // nca_s_unk_if, no such interface or presentation context
	FaultProto           Fault = 0x1c01000b // nca_s_proto_error, the client broke the protocol
	FaultServerTooBusy   Fault = 0x1c010014 // nca_s_server_too_busy, a limit on calls is reached
)

var faultNames = map[Fault]string{
	FaultAccessDenied:    "access denied",
	FaultBadStub:         "bad stub data",
	FaultCantPerform:     "cannot perform the operation",
	faultNoCallActive:    "no call active",
	FaultSecPackage:      "security package error",
	FaultInvalidTag:      "invalid tag",
	FaultCancel:          "call cancelled; it may have taken effect",
	FaultUnspec:          "unspecified fault",
	FaultContextMismatch: "context mismatch",
	FaultNoMemory:        "out of memory",
	FaultOpRange:         "operation number out of range",
	FaultUnkIf:           "unknown interface",
	FaultProto:           "protocol error",
	FaultServerTooBusy:   "server too busy",
	faultBadActivity:     "bad activity",
	faultWhoAreYou:       "the callback to the client failed",
	faultWrongBoot:       "wrong boot time",
	faultYouCrashed:      "the server has restarted",
	faultUnknownAuth:     "unknown authentication service",
}

func (f Fault) Error() string {
	if name, ok := faultNames[f]; ok {
		return fmt.Sprintf("rpc fault 0x%08x (%s)", uint32(f), name)
	}
	return fmt.Sprintf("rpc fault 0x%08x", uint32(f))
}
