package wsman

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"mime"
	"slices"

	"clusd/msrpc/auth"
)

// A sealed body ([MS-WSMV] 2.2.9.1) looks like MIME but is not: headers may begin with a tab, and
// no empty line precedes the data. The data is the length of the header, the header, and the
// encrypted envelope.
const (
	sealedType       = "multipart/encrypted"
	protocolSPNEGO   = "application/HTTP-SPNEGO-session-encrypted"
	protocolKerberos = "application/HTTP-Kerberos-session-encrypted"
	boundary         = "Encrypted Boundary"
	dataType         = "application/octet-stream\r\n"
	maxSealOverhead  = 1024 // bytes that sealing may add to an envelope
)

var errNotSealed = errors.New("without TLS, messages must be sealed with Negotiate or Kerberos")

// framing is the form of a sealed request, which its response repeats.
type framing struct {
	protocol string
	// indent precedes each header. The specification and pywinrm have a tab. OMI has none, and
	// neither client reads the other form.
	indent string
}

// unseal returns the envelope in a sealed body, with any padding.
func unseal(sealer auth.Sealer, contentType string, body []byte) (envelope []byte, form framing, err error) {
	media, params, err := mime.ParseMediaType(contentType)
	form.protocol = params["protocol"]
	if err != nil || media != sealedType || form.protocol != protocolSPNEGO && form.protocol != protocolKerberos {
		return nil, form, errNotSealed
	}
	// Nothing in the first part is signed, so it decides only the form of the response.
	headers, data, found := bytes.Cut(body, []byte(dataType))
	end := bytes.LastIndex(data, []byte("--"+params["boundary"]))
	if !found || end < 4 || int64(binary.LittleEndian.Uint32(data)) > int64(end-4) {
		return nil, form, errors.New("the sealed message is malformed")
	}
	if bytes.Contains(headers, []byte("\n\t")) {
		form.indent = "\t"
	}
	split := 4 + int(binary.LittleEndian.Uint32(data))
	envelope, err = sealer.Unwrap(data[4:split], data[split:end])
	return envelope, form, err
}

// withoutPadding removes the NUL bytes that OMI appends to an envelope before it seals it. In
// UTF-16, the first of them may belong to the last character.
func withoutPadding(envelope []byte) []byte {
	end := len(bytes.TrimRight(envelope, "\x00"))
	if isUTF16(envelope) {
		end = min(end+end%2, len(envelope))
	}
	return envelope[:end]
}

// seal encrypts envelope in place, and returns the body that carries it.
func seal(sealer auth.Sealer, form framing, charset string, envelope []byte) (contentType string, body []byte) {
	header := sealer.Wrap(envelope)
	start := fmt.Appendf(nil, "--%s\r\n%sContent-Type: %s\r\n%[2]sOriginalContent: type=%[4]s;charset=%s;Length=%d\r\n--%[1]s\r\n%[2]sContent-Type: %[7]s",
		boundary, form.indent, form.protocol, soapType, charset, len(envelope), dataType)
	start = binary.LittleEndian.AppendUint32(start, uint32(len(header)))
	return fmt.Sprintf("%s;protocol=%q;boundary=%q", sealedType, form.protocol, boundary),
		slices.Concat(start, header, envelope, []byte("--"+boundary+"--\r\n"))
}
