package wsman

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"clusd/internal/winproto/cim"
)

// faultKind is a fault of DSP0226 14.6.
type faultKind struct {
	code, subcode string
	winRM         uint32     // the code of WinRM; 0: the HRESULT of status
	status        cim.Status // for the CIM error
}

const (
	sender   = "s:Sender"
	receiver = "s:Receiver"
)

var (
	faultAccessDenied   = &faultKind{sender, "wsman:AccessDenied", 5, cim.AccessDenied}
	faultAction         = &faultKind{sender, "wsa:ActionNotSupported", 0x80338001, cim.NotSupported}
	faultContext        = &faultKind{receiver, "n:InvalidEnumerationContext", 0, cim.Failed}
	faultDialect        = &faultKind{sender, "n:FilterDialectRequestedUnavailable", 0, cim.InvalidQueryLanguage}
	faultEncodingLimit  = &faultKind{sender, "wsman:EncodingLimit", 0, cim.QuotaExceeded}
	faultExists         = &faultKind{sender, "wsman:AlreadyExists", 0, cim.AlreadyExists}
	faultFilter         = &faultKind{sender, "n:CannotProcessFilter", 0, cim.InvalidQuery}
	faultHeaderRequired = &faultKind{sender, "wsa:MessageInformationHeaderRequired", 0, cim.InvalidParameter}
	faultInternal       = &faultKind{receiver, "wsman:InternalError", 0, cim.Failed}
	faultInvalidHeader  = &faultKind{sender, "wsa:InvalidMessageInformationHeader", 0, cim.InvalidParameter}
	faultMustUnderstand = &faultKind{"s:MustUnderstand", "", 0, cim.NotSupported}
	faultParameter      = &faultKind{sender, "wsman:InvalidParameter", 0, cim.InvalidParameter}
	faultQuota          = &faultKind{sender, "wsman:QuotaLimit", 0x803381A6, cim.QuotaExceeded}
	faultSchema         = &faultKind{sender, "wsman:SchemaValidationError", 0, cim.InvalidParameter}
	faultSelectors      = &faultKind{sender, "wsman:InvalidSelectors", 0, cim.InvalidParameter}
	faultTimedOut       = &faultKind{receiver, "wsman:TimedOut", 0x80338029, cim.Failed}
	faultUnreachable    = &faultKind{sender, "wsa:DestinationUnreachable", 0x80338000, cim.NotFound}
	faultUnsupported    = &faultKind{sender, "wsman:UnsupportedFeature", 0, cim.NotSupported}
)

// faultOfStatus maps the errors of a namespace to faults, DSP0227 17.
var faultOfStatus = map[cim.Status]*faultKind{
	cim.Failed: faultInternal, cim.AccessDenied: faultAccessDenied, cim.AlreadyExists: faultExists, cim.QuotaExceeded: faultQuota,
	cim.InvalidNamespace: faultUnreachable, cim.InvalidClass: faultUnreachable, cim.NotFound: faultUnreachable,
	cim.InvalidParameter: faultParameter, cim.InvalidMethodParameters: faultParameter, cim.TypeMismatch: faultParameter,
	cim.NoSuchProperty: faultParameter, cim.ReadOnly: faultParameter, cim.InvalidPath: faultSelectors,
	cim.NotSupported: faultAction, cim.MethodNotAvailable: faultAction, cim.MethodNotFound: faultAction,
	cim.InvalidQuery: faultFilter, cim.InvalidQueryLanguage: faultDialect, cim.QueueOverflow: faultQuota,
}

// faultError is a failure of the protocol, as opposed to one of the namespace.
type faultError struct {
	kind    *faultKind
	message string
	refused string // the feature that is not implemented, or ""
}

func (f *faultError) Error() string { return f.message }

func (k *faultKind) errorf(format string, args ...any) error {
	return &faultError{kind: k, message: fmt.Sprintf(format, args...)}
}

// refuse returns the fault for a feature that is not implemented. It is counted as a refusal.
func (k *faultKind) refuse(feature, name string) error {
	return &faultError{kind: k, message: fmt.Sprintf("the %s %.200q is not supported", feature, name), refused: feature + " " + name}
}

// fault replaces the contents of w with the start of an envelope and a fault. Windows' client shows
// the message of the CIM error, and other clients the reason or the WSManFault.
func (w *writer) fault(err error, relatesTo, machine string) {
	e := cim.AsError(err)
	kind, status, code := faultOfStatus[e.Status], e.Status, e.HRESULT()
	if f, ok := errors.AsType[*faultError](err); ok {
		kind, status, code = f.kind, f.kind.status, cmp.Or(f.kind.winRM, f.kind.status.HRESULT())
	} else if kind == nil {
		kind = faultInternal
	}
	action := "http://schemas.dmtf.org/wbem/wsman/1/wsman/fault"
	switch prefix, _, _ := strings.Cut(kind.subcode, ":"); prefix {
	case "n":
		action = nsEnum + "/fault"
	case "wsa", "":
		action = nsAddressing + "/fault"
	}
	message := fmt.Sprintf("%.400s", e.Message)
	w.begin(action, relatesTo)
	w.raw("<s:Fault><s:Code><s:Value>", kind.code, "</s:Value>")
	if kind.subcode != "" {
		w.raw("<s:Subcode><s:Value>", kind.subcode, "</s:Value></s:Subcode>")
	}
	w.raw(`</s:Code><s:Reason><s:Text xml:lang="en-US">`)
	w.text(message)
	w.raw("</s:Text></s:Reason><s:Detail>")
	w.cimError(status, code, message)
	w.raw(`<f:WSManFault xmlns:f="`, nsFault, `" Code="`, cim.Text(code), `" Machine="`)
	w.text(machine)
	w.raw(`">`)
	w.leaf("f:Message", message)
	w.raw("</f:WSManFault></s:Detail></s:Fault>")
}

// cimError appends an instance of MSFT_WmiError. Its values carry their types, because the client
// does not ask for the class.
func (w *writer) cimError(status cim.Status, code uint32, message string) {
	w.raw(`<p:MSFT_WmiError b:IsCIM_Error="true" xmlns:xsi="`, nsXSI, `" xmlns:b="`, nsBinding, `" xmlns:p="`, uriDMTF,
		`MSFT_WmiError" xmlns:cim="`, nsCIM, `" xsi:type="p:MSFT_WmiError_Type">`)
	for _, p := range [][3]string{
		{"CIMStatusCode", "cimUnsignedInt", cim.Text(status.Code())},
		{"Message", "cimString", message},
		{"MessageID", "cimString", fmt.Sprintf("HRESULT 0x%08x", code)},
		{"error_Code", "cimUnsignedInt", cim.Text(code)},
		{"error_Type", "cimString", "HRESULT"},
	} {
		w.raw("<p:", p[0], ` xsi:type="cim:`, p[1], `">`)
		w.text(p[2])
		w.raw("</p:", p[0], ">")
	}
	w.raw("</p:MSFT_WmiError>")
}
