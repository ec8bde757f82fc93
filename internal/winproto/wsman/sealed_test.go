package wsman

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"clusd/internal/winproto/httpauth"
	"clusd/internal/winproto/refusal"
	"clusd/msrpc/auth"
)

// sealedBody frames an envelope as a client does, for copySealer.
func sealedBody(form framing, charset string, envelope []byte) []byte {
	start := fmt.Appendf(nil, "--Encrypted Boundary\r\n%[1]sContent-Type: %[2]s\r\n"+
		"%[1]sOriginalContent: type=application/soap+xml;charset=%[3]s;Length=%[4]d\r\n"+
		"--Encrypted Boundary\r\n%[1]sContent-Type: application/octet-stream\r\n", form.indent, form.protocol, charset, len(envelope))
	return slices.Concat(binary.LittleEndian.AppendUint32(start, 6), []byte("header"), envelope, []byte("--Encrypted Boundary--\r\n"))
}

// OMI pads an envelope with NULs and has no tabs before its part headers. pywinrm has the tabs.
func TestSealedFraming(t *testing.T) {
	s := NewServer(Config{Refusals: &refusal.Log{}})
	session := &httpauth.Session{Identity: &auth.Identity{SID: "S-1"}, Remote: &net.TCPAddr{}, Sealer: copySealer{}}
	post := func(form framing, charset string, envelope []byte) *httptest.ResponseRecorder {
		r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/wsman", bytes.NewReader(sealedBody(form, charset, envelope)))
		r.Header.Set("Content-Type", `multipart/encrypted;protocol="`+form.protocol+`";boundary="Encrypted Boundary"`)
		w := httptest.NewRecorder()
		s.serveSession(w, r, session)
		return w
	}
	text := envelope("", "", "", `<i:Identify xmlns:i="`+nsIdentity+`"/>`)
	little := toUTF16(text)
	big := slices.Concat([]byte{0}, little[2:len(little)-1])
	for _, form := range []framing{{protocolSPNEGO, ""}, {protocolSPNEGO, "\t"}, {protocolKerberos, ""}, {protocolKerberos, "\t"}} {
		for name, request := range map[string][]byte{"UTF-8": text, "UTF-16LE": little, "UTF-16LE without a mark": little[2:], "UTF-16BE": big} {
			charset := charsetOf(request)
			answer, _ := s.answer(t.Context(), request, session, s.Schemes(&http.Request{}))
			for padding := range 17 {
				w := post(form, charset, slices.Concat(request, make([]byte, padding)))
				if w.Code != http.StatusOK || !bytes.Equal(w.Body.Bytes(), sealedBody(form, charset, answer)) {
					t.Fatalf("%q, %s, %d bytes of padding: %d %q", form, name, padding, w.Code, w.Body)
				}
			}
			if w := post(form, charset, slices.Insert(slices.Clone(request), len(request)-8, 0, 0)); w.Code != http.StatusInternalServerError {
				t.Errorf("%q, %s, NULs inside: status %d", form, name, w.Code)
			}
		}
	}
}
