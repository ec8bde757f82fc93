// Package wsman serves CIM namespaces by WS-Management ([MS-WSMV]; DMTF DSP0226, DSP0227 and
// DSP0230): Identify, Get, Put, enumerations, methods and the definitions of classes. Package
// httpauth provides the connections and logons.
package wsman

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"clusd/internal/winproto/cim"
	"clusd/internal/winproto/httpauth"
	"clusd/internal/winproto/refusal"
	"clusd/msrpc/auth"
)

const (
	soapType = "application/soap+xml"
	// ioTimeout is the time for reading a body, and for writing a response.
	ioTimeout = 30 * time.Second
	// maxAnonymousBody is the size of an Identify request without a logon.
	maxAnonymousBody = 8 << 10
)

// Config configures a Server.
type Config struct {
	HTTP httpauth.Config
	// Open returns a namespace as a caller sees it. It fails if the caller has no access.
	Open     func(ctx context.Context, namespace string, id *auth.Identity, remote net.Addr) (cim.Namespace, error)
	Machine  string       // the node's name, for faults
	Refusals *refusal.Log // may be nil
	Tracer   Tracer       // may be nil
}

// Server is a WS-Management service. Give it listeners with Serve and ServeTLS.
type Server struct {
	*httpauth.Server

	cfg     Config
	cursors cursors
}

// NewServer creates a server.
func NewServer(cfg Config) *Server {
	s := &Server{cfg: cfg}
	s.Server = httpauth.NewServer(cfg.HTTP, http.HandlerFunc(s.serveHTTP))
	return s
}

// Shutdown stops the server, as httpauth.Server.Shutdown does, and ends its enumerations.
func (s *Server) Shutdown(ctx context.Context) {
	s.Server.Shutdown(ctx)
	s.cursors.clear()
}

func (s *Server) serveHTTP(w http.ResponseWriter, r *http.Request) {
	switch {
	case !strings.EqualFold(strings.TrimSuffix(r.URL.Path, "/"), "/wsman"):
		http.Error(w, "WS-Management is at /wsman", http.StatusNotFound)
	case r.Method != http.MethodPost:
		w.Header().Set("Allow", http.MethodPost)
		http.Error(w, "WS-Management needs POST", http.StatusMethodNotAllowed)
	case r.Header.Get("Origin") != "":
		// A browser logs on by itself, so any web page could otherwise act as its user.
		http.Error(w, "WS-Management does not serve browsers", http.StatusForbidden)
	case strings.EqualFold(r.Header.Get("WSMANIDENTIFY"), "unauthenticated") && r.Header.Get("Authorization") == "":
		if body, ok := readBody(w, r, maxAnonymousBody); ok {
			envelope, status := s.answer(r.Context(), body, nil, nil)
			respond(w, status, soapType+";charset="+charsetOf(body), envelope)
		}
	default:
		if session := s.Logon(w, r); session != nil && r.ContentLength != 0 { // a logon may have no body
			s.serveSession(w, r, session)
		}
	}
}

func (s *Server) serveSession(w http.ResponseWriter, r *http.Request, session *httpauth.Session) {
	release, err := s.TakeTurn(r.Context(), session.Identity)
	if err != nil {
		refuseHTTP(w, http.StatusServiceUnavailable, err.Error())
		return
	}
	defer release()
	s.cfg.Refusals.SetClient(refusal.Host(session.Remote), r.UserAgent())
	body, ok := readBody(w, r, maxEnvelope+maxSealOverhead)
	if !ok {
		return
	}
	var form framing
	if session.Sealer != nil {
		if body, form, err = unseal(session.Sealer, r.Header.Get("Content-Type"), body); err != nil {
			s.cfg.HTTP.Audit.Warn().Err(err).Str("user", session.Identity.User).Stringer("remote", session.Remote).Msg("message refused")
			refuseHTTP(w, http.StatusBadRequest, err.Error())
			return
		}
		body = withoutPadding(body)
	}
	envelope, status := s.answer(r.Context(), body, session, s.Schemes(r))
	contentType := soapType + ";charset=" + charsetOf(body)
	if session.Sealer != nil {
		contentType, envelope = seal(session.Sealer, form, charsetOf(body), envelope)
	}
	respond(w, status, contentType, envelope)
}

// readBody reads a body of at most limit bytes. If it cannot, it answers the request.
func readBody(w http.ResponseWriter, r *http.Request, limit int64) ([]byte, bool) {
	_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(ioTimeout)) // a closed connection fails below
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, limit))
	if _, tooLarge := errors.AsType[*http.MaxBytesError](err); tooLarge {
		refuseHTTP(w, http.StatusRequestEntityTooLarge, "the request is larger than "+strconv.FormatInt(limit, 10)+" bytes")
	} else if err != nil {
		refuseHTTP(w, http.StatusBadRequest, "the request is incomplete")
	}
	return body, err == nil
}

// refuseHTTP answers without an envelope and ends the connection, whose sequence of sealed messages
// is broken.
func refuseHTTP(w http.ResponseWriter, status int, message string) {
	w.Header().Set("Connection", "close")
	http.Error(w, message, status)
}

func respond(w http.ResponseWriter, status int, contentType string, body []byte) {
	w.Header().Set("Content-Type", contentType)
	w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	// After an error the connection ends, and there is no one to tell.
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(ioTimeout))
	w.WriteHeader(status)
	_, _ = w.Write(body)
}

func charsetOf(envelope []byte) string {
	if isUTF16(envelope) {
		return "UTF-16"
	}
	return "UTF-8"
}

// answer returns the response to an envelope, in the envelope's encoding. Without a session, it
// serves only Identify.
func (s *Server) answer(ctx context.Context, envelope []byte, session *httpauth.Session, schemes []string) (response []byte, status int) {
	var w writer
	began := time.Now()
	r, err := parseRequest(envelope)
	switch {
	case err != nil:
	case r.isIdentify():
		w.identify(schemes)
	case session == nil:
		err = faultAccessDenied.errorf("only Identify is served without a logon")
	default:
		err = s.operate(ctx, r, session, &w, isUTF16(envelope))
	}
	status = http.StatusOK
	if err != nil {
		if f, ok := errors.AsType[*faultError](err); ok && f.refused != "" && session != nil {
			s.cfg.Refusals.Add(refusal.Action, f.refused, refusal.Host(session.Remote))
		}
		status = http.StatusInternalServerError // as Windows does, whichever side is at fault
		w.fault(err, r.messageID, s.cfg.Machine)
	}
	w.raw(envelopeEnd)
	if s.cfg.Tracer != nil {
		s.cfg.Tracer.TraceMessage(&Message{Began: began, Session: session, Request: envelope, Response: w.b, Status: status})
	}
	if isUTF16(envelope) {
		return toUTF16(w.b), status
	}
	return w.b, status
}

// operate runs a request within its limits of time and size.
func (s *Server) operate(ctx context.Context, r *request, session *httpauth.Session, w *writer, utf16 bool) error {
	ctx, cancel := context.WithTimeout(ctx, r.timeout)
	defer cancel()
	o := operation{
		request: r, account: session.Identity.Account(), cursors: &s.cursors, out: &encoder{writer: w}, room: r.maxEnvelope,
		open: func(namespace string) (cim.Namespace, error) {
			return s.cfg.Open(ctx, namespace, session.Identity, session.Remote)
		},
	}
	defer s.cfg.Refusals.AddNotes("WS-Management", &o.notes, refusal.Host(session.Remote))
	if utf16 {
		o.room = o.room/2 - 1
	}
	o.room -= len(envelopeEnd)
	switch err := o.run(ctx); {
	case err != nil && ctx.Err() != nil:
		return faultTimedOut.errorf("the operation did not finish within %s; a change may still take effect", r.timeout)
	case err == nil && len(w.b) > o.room:
		return faultEncodingLimit.errorf("the operation succeeded, but its response is larger than MaxEnvelopeSize, %d bytes", r.maxEnvelope)
	default:
		return err
	}
}

// identify writes the response to Identify, [MS-WSMV] 3.1.4.1.23. schemes is nil without a logon.
// The version has the form in which Windows' clients look for the version of the protocol stack.
func (w *writer) identify(schemes []string) {
	const profile = "http://schemas.dmtf.org/wbem/wsman/1/wsman/secprofile/"
	w.raw(envelopeStart, `<s:Header/><s:Body><wsmid:IdentifyResponse xmlns:wsmid="`, nsIdentity, `">`)
	w.leaf("wsmid:ProtocolVersion", nsWSMan)
	w.leaf("wsmid:ProductVendor", "clusd")
	w.leaf("wsmid:ProductVersion", "OS: 0.0.0 SP: 0.0 Stack: 3.0")
	if schemes != nil {
		w.raw("<wsmid:SecurityProfiles>")
		w.leaf("wsmid:SecurityProfileName", profile+"http/spnego-kerberos")
		w.leaf("wsmid:SecurityProfileName", profile+"https/spnego-kerberos")
		if slices.Contains(schemes, httpauth.SchemeBasic) {
			w.leaf("wsmid:SecurityProfileName", profile+"https/basic")
		}
		w.raw("</wsmid:SecurityProfiles>")
	}
	w.raw("</wsmid:IdentifyResponse>")
}
