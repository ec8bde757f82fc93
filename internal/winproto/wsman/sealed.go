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

// A sealed body ([MS-WSMV] 2.2.9.1) looks like MIME but is not: headers begin with a tab, and no
// empty line precedes the data. The data is the length of the header, the header, and the encrypted
// envelope.
const (
	sealedType       = "multipart/encrypted"
	protocolSPNEGO   = "application/HTTP-SPNEGO-session-encrypted"
	protocolKerberos = "application/HTTP-Kerberos-session-encrypted"
	boundary         = "Encrypted Boundary"
	dataType         = "application/octet-stream\r\n"
	maxSealOverhead  = 1024 // bytes that sealing may add to an envelope
)

var errNotSealed = errors.New("without TLS, messages must be sealed with Negotiate or Kerberos")

// unseal returns the envelope in a sealed body, and the protocol to name in the response.
func unseal(sealer auth.Sealer, contentType string, body []byte) (envelope []byte, protocol string, err error) {
	media, params, err := mime.ParseMediaType(contentType)
	protocol = params["protocol"]
	if err != nil || media != sealedType || protocol != protocolSPNEGO && protocol != protocolKerberos {
		return nil, "", errNotSealed
	}
	// Nothing in the first part is signed, so nothing in it is used.
	_, data, found := bytes.Cut(body, []byte(dataType))
	end := bytes.LastIndex(data, []byte("--"+params["boundary"]))
	if !found || end < 4 || int64(binary.LittleEndian.Uint32(data)) > int64(end-4) {
		return nil, "", errors.New("the sealed message is malformed")
	}
	split := 4 + int(binary.LittleEndian.Uint32(data))
	envelope, err = sealer.Unwrap(data[4:split], data[split:end])
	return envelope, protocol, err
}

// seal encrypts envelope in place, and returns the body that carries it.
func seal(sealer auth.Sealer, protocol, charset string, envelope []byte) (contentType string, body []byte) {
	header := sealer.Wrap(envelope)
	start := fmt.Appendf(nil, "--%s\r\n\tContent-Type: %s\r\n\tOriginalContent: type=%s;charset=%s;Length=%d\r\n--%[1]s\r\n\tContent-Type: %[6]s",
		boundary, protocol, soapType, charset, len(envelope), dataType)
	start = binary.LittleEndian.AppendUint32(start, uint32(len(header)))
	return fmt.Sprintf("%s;protocol=%q;boundary=%q", sealedType, protocol, boundary),
		slices.Concat(start, header, envelope, []byte("--"+boundary+"--\r\n"))
}
