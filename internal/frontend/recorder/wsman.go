package recorder

import (
	"fmt"
	"net/http"
	"path"

	"clusd/internal/api/recording"
	"clusd/internal/winproto/wsman"
)

// The texts of an envelope that are recorded. Its instances and arguments are in the entry of the
// CIM operation, where their types are known.
var (
	harmlessElements = newSet(`Header/Action, Header/To, Header/ResourceURI, Header/MessageID, Header/RelatesTo, Header/MaxEnvelopeSize,
		Header/OperationTimeout, Header/SequenceId, ReplyTo/Address, FaultTo/Address, ReferenceParameters/ResourceURI, Code/Value,
		Subcode/Value, Detail/FaultDetail, Enumerate/MaxElements, Enumerate/EnumerationMode, Enumerate/PolymorphismMode,
		Pull/MaxElements, Pull/MaxTime, IdentifyResponse/ProtocolVersion, IdentifyResponse/ProductVendor,
		IdentifyResponse/ProductVersion, SecurityProfiles/SecurityProfileName`)
	harmlessAttributes = newSet(`Name, type, nil, lang, mustUnderstand, MustComply, Dialect, Code, Machine`)
	harmlessSelectors  = newSet(`__cimnamespace, ClassName`)
)

// TraceMessage implements wsman.Tracer.
func (r *Recorder) TraceMessage(m *wsman.Message) {
	if !r.Tracing() {
		return
	}
	call := newCall(recording.WSManagement, m.Began, nil, nil)
	if m.Session != nil {
		call = newCall(recording.WSManagement, m.Began, m.Session.Remote, m.Session.Identity)
	}
	call.Status, call.Result = uint32(m.Status), http.StatusText(m.Status)
	outline := func(envelope []byte) object {
		text, err := wsman.Outline(envelope, func(at wsman.Place, text string) string {
			if call.Method == "" && at == (wsman.Place{Parent: "Header", Element: "Action"}) {
				call.Method = fmt.Sprintf("%.100s", path.Base(text))
			}
			return showXML(at, text)
		})
		if err != nil { // its text may quote the envelope
			call.Note = fmt.Sprintf("an envelope of %d bytes is not valid XML, or has too many elements", len(envelope))
			return nil
		}
		return object{"Envelope": text}
	}
	r.add(call, outline(m.Request), outline(m.Response))
}

// showXML returns a text of an envelope, or recording.Withheld.
func showXML(at wsman.Place, text string) string {
	switch place := at.Parent + "/" + at.Element; {
	case harmlessAttributes.has(at.Attribute):
		return text
	case at.Attribute != "":
		return recording.Withheld
	case harmlessElements.has(place):
		return text
	case place == "Enumerate/Filter":
		return showQuery(text)
	case place == "SelectorSet/Selector" && harmlessSelectors.has(at.Name):
		return text
	case place == "SelectorSet/Selector":
		return showValue(at.Name, text)
	case place == "OptionSet/Option" && (text == "true" || text == "false"):
		return text
	}
	return showValue(at.Element, text)
}
