package wsman

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"clusd/internal/winproto/cim"
)

// XML namespaces.
const (
	nsSOAP       = "http://www.w3.org/2003/05/soap-envelope"
	nsAddressing = "http://schemas.xmlsoap.org/ws/2004/08/addressing"
	nsTransfer   = "http://schemas.xmlsoap.org/ws/2004/09/transfer"
	nsEnum       = "http://schemas.xmlsoap.org/ws/2004/09/enumeration"
	nsWSMan      = "http://schemas.dmtf.org/wbem/wsman/1/wsman.xsd"
	nsIdentity   = "http://schemas.dmtf.org/wbem/wsman/identity/1/wsmanidentity.xsd"
	nsBinding    = "http://schemas.dmtf.org/wbem/wsman/1/cimbinding.xsd"
	nsCIM        = "http://schemas.dmtf.org/wbem/wscim/1/common"
	nsMicrosoft  = "http://schemas.microsoft.com/wbem/wsman/1/wsman.xsd"
	nsFault      = "http://schemas.microsoft.com/wbem/wsman/1/wsmanfault"
	nsXSI        = "http://www.w3.org/2001/XMLSchema-instance"

	anonymous = nsAddressing + "/role/anonymous"
)

// Prefixes of resource URIs, [MS-WSMV] 3.1.4.1.1 and 3.1.4.1.38.
const (
	uriWMI    = "http://schemas.microsoft.com/wbem/wsman/1/wmi/"       // NAMESPACE/CLASS follows
	uriDMTF   = "http://schemas.dmtf.org/wbem/wscim/1/cim-schema/2/"   // CLASS follows
	uriAll    = "http://schemas.dmtf.org/wbem/wscim/1/*"               // the whole URI of all classes
	uriSchema = "http://schemas.dmtf.org/wbem/cim-xml/2/cim-schema/2/" // * follows
)

const (
	selectorNamespace = "__cimnamespace"
	selectorClass     = "ClassName"
	defaultNamespace  = "root/cimv2"
	allClasses        = "*"
)

// Limits of a request and its response.
const (
	maxEnvelope    = 500 << 10 // bytes in either direction, as on Windows
	minEnvelope    = 8192      // the smallest MaxEnvelopeSize, [MS-WSMV] 3.1.4.1.7
	maxURI         = 2048      // bytes of a resource URI, action or message ID
	maxSelectors   = 32
	defaultTimeout = time.Minute
	maxTimeout     = 10 * time.Minute
)

// understood lists the headers that may have mustUnderstand. All text is in English, and the
// headers of robust connections are optional ([MS-WSMV] 3.1.4.1.39).
var understood = []string{
	"To", "Action", "MessageID", "ReplyTo", "FaultTo", "ResourceURI", "SelectorSet", "OptionSet", "MaxEnvelopeSize",
	"OperationTimeout", "Locale", "DataLocale", "SessionId", "ActivityId", "OperationID", "SequenceId",
}

// request is a SOAP request.
type request struct {
	action, messageID string
	header            *element
	body              *element // the first child of Body, or nil
	maxEnvelope       int
	timeout           time.Duration
}

// parseRequest parses an envelope. With an error it returns what it could read, for the fault.
func parseRequest(data []byte) (*request, error) {
	r := &request{maxEnvelope: maxEnvelope, timeout: defaultTimeout}
	root, err := parseXML(data)
	if err != nil {
		return r, faultSchema.errorf("invalid XML: %v", err)
	}
	if !root.is(nsSOAP, "Envelope") || root.child("Body") == nil {
		return r, faultSchema.errorf("the request is not a SOAP 1.2 envelope")
	}
	if body := root.child("Body").all(); len(body) > 0 {
		r.body = body[0]
	}
	r.header = root.child("Header")
	action, id := r.header.child("Action").text(), r.header.child("MessageID").text()
	if max(len(action), len(id)) > maxURI {
		return r, faultEncodingLimit.errorf("Action or MessageID is longer than %d bytes", maxURI)
	}
	r.action, r.messageID = action, id
	if r.isIdentify() {
		return r, nil
	}
	if action == "" {
		return r, faultHeaderRequired.errorf("the header Action is missing")
	}
	return r, r.readHeaders()
}

func (r *request) isIdentify() bool { return r.body.is(nsIdentity, "Identify") }

// readHeaders checks the headers that control how a request is processed.
func (r *request) readHeaders() error {
	for _, h := range r.header.all() {
		switch name := h.name.Local; {
		case name == "FragmentTransfer":
			return faultUnsupported.refuse("header", name)
		case isTrue(h.attr("mustUnderstand")) && !slices.Contains(understood, name):
			return faultMustUnderstand.refuse("header", name)
		case name == "ReplyTo" || name == "FaultTo":
			if strings.TrimSuffix(h.child("Address").text(), "/") != anonymous {
				return faultUnsupported.errorf("%s must be the anonymous address", name)
			}
		case name == "MaxEnvelopeSize":
			size, err := strconv.ParseUint(h.text(), 10, 64)
			if err != nil || size < minEnvelope {
				return faultEncodingLimit.errorf("MaxEnvelopeSize must be a number from %d on", minEnvelope)
			}
			r.maxEnvelope = int(min(size, maxEnvelope))
		case name == "OperationTimeout":
			seconds, ok := parseDuration(h.text())
			if !ok {
				return faultInvalidHeader.errorf("OperationTimeout is not a duration such as PT60S")
			}
			r.timeout = cmp.Or(time.Duration(min(seconds, maxTimeout.Seconds())*float64(time.Second)), defaultTimeout)
		}
	}
	return nil
}

var durationPattern = regexp.MustCompile(`^P(?:(\d+)Y)?(?:(\d+)M)?(?:(\d+)D)?(?:T(?:(\d+)H)?(?:(\d+)M)?(?:(\d+(?:\.\d+)?)S)?)?$`)

// parseDuration returns the seconds of an xs:duration.
func parseDuration(text string) (seconds float64, ok bool) {
	const day = 24 * 3600
	parts := durationPattern.FindStringSubmatch(text)
	if parts == nil {
		return 0, false
	}
	for i, unit := range []float64{365 * day, 30 * day, day, 3600, 60, 1} {
		n, _ := strconv.ParseFloat(parts[i+1], 64) // 0 if absent, +Inf if too large
		seconds += n * unit
	}
	return seconds, true
}

// option returns the value of a boolean option. Clients send some names with a prefix.
func (r *request) option(name string, fallback bool) bool {
	for _, o := range r.header.child("OptionSet").all() {
		sent := o.attr("Name")
		if strings.EqualFold(sent[strings.IndexByte(sent, ':')+1:], name) {
			return o.text() == "" || isTrue(o.text())
		}
	}
	return fallback
}

// address is what a resource URI and its selectors name.
type address struct {
	cim.Path

	schema bool // the definitions of classes; Class may be empty
}

// parseAddress reads the children ResourceURI and SelectorSet of a header or of reference
// parameters.
func parseAddress(parent *element) (address, error) {
	var a address
	uri := parent.child("ResourceURI").text()
	if len(uri) > maxURI {
		return a, faultEncodingLimit.errorf("ResourceURI is longer than %d bytes", maxURI)
	}
	if rest, ok := cutPrefixFold(uri, uriWMI); ok {
		i := strings.LastIndexByte(rest, '/')
		a.Namespace, a.Class = rest[:max(i, 0)], rest[i+1:]
	} else if uri == uriAll {
		a.Class = allClasses
	} else if a.Class, ok = cutPrefixFold(uri, uriDMTF); !ok {
		if _, a.schema = cutPrefixFold(uri, uriSchema); !a.schema {
			return a, faultUnreachable.refuse("resource URI", uri)
		}
	}
	keys, err := parseSelectors(parent.child("SelectorSet"))
	for _, k := range keys {
		switch {
		case strings.EqualFold(k.Name, selectorNamespace):
			a.Namespace = strings.TrimSpace(cim.Text(k.Value))
		case a.schema && strings.EqualFold(k.Name, selectorClass):
			a.Class = strings.TrimSpace(cim.Text(k.Value))
		default:
			a.Keys = append(a.Keys, k)
		}
	}
	a.Namespace = cmp.Or(cim.NormalizeNamespace(a.Namespace), defaultNamespace)
	return a, err
}

// parseSelectors reads a SelectorSet. A selector that holds an endpoint reference becomes the text
// of an object path.
func parseSelectors(set *element) ([]cim.Key, error) {
	if len(set.all()) > maxSelectors {
		return nil, faultSelectors.errorf("there are more than %d selectors", maxSelectors)
	}
	var p cim.Path
	for _, s := range set.all() {
		name, value := s.attr("Name"), string(s.content)
		if name == "" || p.Key(name) != nil {
			return nil, faultSelectors.errorf("the selector %.100q has no name or is repeated", name)
		}
		if len(s.children) > 0 {
			var err error
			if value, err = parseReference(s); err != nil {
				return nil, err
			}
		}
		p.Keys = append(p.Keys, cim.Key{Name: name, Value: value})
	}
	return p.Keys, nil
}

// referenceParameters finds the address in an element that is or holds an endpoint reference.
func referenceParameters(e *element) *element {
	return cmp.Or(e.child("EndpointReference"), e).child("ReferenceParameters")
}

// parseReference returns an endpoint reference as a relative object path.
func parseReference(e *element) (string, error) {
	a, err := parseAddress(referenceParameters(e))
	if err != nil {
		return "", err
	}
	// Each level of nested references doubles the backslashes.
	text := cim.Path{Class: a.Class, Keys: a.Keys}.String()
	if len(text) > cim.MaxPathBytes {
		return "", faultEncodingLimit.errorf("a reference is longer than %d bytes", cim.MaxPathBytes)
	}
	return text, nil
}

func cutPrefixFold(s, prefix string) (rest string, ok bool) {
	if len(s) < len(prefix) || !strings.EqualFold(s[:len(prefix)], prefix) {
		return "", false
	}
	return s[len(prefix):], true
}
