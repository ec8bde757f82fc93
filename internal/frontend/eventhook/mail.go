package eventhook

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/textproto"
	"slices"
	"strings"
	"time"

	"github.com/wneessen/go-mail"

	"clusd/internal/api/alert"
	"clusd/internal/text/printable"
)

const (
	maxSubjectRunes = 200
	runesPerWord    = 11 // so that an encoded word has at most the 75 bytes of RFC 2047
)

// sendMail sends a separate message to each recipient, so that a refused address does not keep the
// event from the others. roots is nil for the system's certificate authorities.
func sendMail(ctx context.Context, m *alert.Mail, roots *x509.CertPool, e *Event) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	c, err := newMailClient(ctx, m, roots)
	if err != nil {
		return err
	}
	if err = c.DialWithContext(ctx); err != nil {
		return withoutLogin(m, err)
	}
	defer c.Close() //nolint:errcheck // the server has answered each message by then
	var failures []error
	for _, to := range m.To {
		message, invalid := newMessage(m.From, to, e)
		if invalid != nil {
			return invalid
		}
		if err = c.Send(message); !message.IsDelivered() {
			failures = append(failures, err)
		}
	}
	if len(failures) == 0 {
		return nil
	}
	refusal, ok := errors.AsType[*mail.SendError](failures[0])
	if len(failures) < len(m.To) || ok && refusal.ErrorCode()/100 == 5 {
		return fmt.Errorf("%w for %d of %d recipients: %w", errRejected, len(failures), len(m.To), failures[0])
	}
	return failures[0]
}

// newMailClient returns a client whose connection is closed when ctx ends.
func newMailClient(ctx context.Context, m *alert.Mail, roots *x509.CertPool) (*mail.Client, error) {
	host, port, err := m.HostPort()
	if err != nil {
		return nil, err
	}
	secure := &tls.Config{ServerName: host, RootCAs: roots, MinVersion: tls.VersionTLS12}
	dial := func(context.Context, string, string) (net.Conn, error) {
		conn, failed := new(net.Dialer).DialContext(ctx, "tcp", m.Server)
		if failed != nil {
			return nil, failed
		}
		context.AfterFunc(ctx, func() { conn.Close() })
		if m.Encryption() == alert.ImplicitTLS {
			return tls.Client(conn, secure), nil
		}
		return conn, nil
	}
	options := []mail.Option{mail.WithPort(port), mail.WithDialContextFunc(dial), mail.WithTLSConfig(secure)}
	if m.Encryption() != alert.StartTLS {
		options = append(options, mail.WithTLSPolicy(mail.NoTLS))
	}
	if m.User != "" {
		options = append(options, mail.WithUsername(m.User), mail.WithPassword(m.Password),
			mail.WithOpportunisticSMTPAuth(mail.SMTPAuthPlain, mail.SMTPAuthLogin))
	}
	return mail.NewClient(host, options...)
}

// withoutLogin drops the text of a server's refusal, which may echo the password in any encoding. A
// permanent refusal is not repeated, because that could lock the account.
func withoutLogin(m *alert.Mail, err error) error {
	if m.User == "" {
		return err
	}
	if _, garbled := errors.AsType[textproto.ProtocolError](err); garbled {
		return errors.New("the server has sent no valid SMTP response")
	}
	refusal, ok := errors.AsType[*textproto.Error](err)
	if !ok {
		return err
	}
	err = fmt.Errorf("the login has failed with SMTP status %d", refusal.Code)
	if refusal.Code/100 == 5 {
		return fmt.Errorf("%w: %w", errRejected, err)
	}
	return err
}

func newMessage(from, to string, e *Event) (*mail.Msg, error) {
	m := mail.NewMsg()
	m.Subject(subject(e))
	m.SetUserAgent("clusd")
	m.SetGenHeader("Auto-Submitted", "auto-generated")
	var body strings.Builder
	fmt.Fprintf(&body, "%s\n\n", printable.String(e.Text))
	for _, field := range [][2]string{
		{"Reason", e.Reason},
		{"Cluster", e.Cluster},
		{"Time", e.Time.Format(time.RFC3339)},
		{"Event", e.Kind + " " + e.ID},
	} {
		if field[1] != "" {
			fmt.Fprintf(&body, "%s: %s\n", field[0], printable.String(field[1]))
		}
	}
	m.SetBodyString(mail.TypeTextPlain, body.String())
	return m, errors.Join(m.From(from), m.To(to))
}

// subject returns one line. The library leaves ASCII as it is, so subject encodes a name that a mail
// reader would otherwise take for an encoded word.
func subject(e *Event) string {
	text := fmt.Sprintf("%.*s", maxSubjectRunes, printable.String("["+e.Cluster+"] "+e.Severity+": "+e.Text))
	if !strings.Contains(text, "=?") {
		return text
	}
	var words []string
	for part := range slices.Chunk([]rune(text), runesPerWord) {
		words = append(words, "=?UTF-8?b?"+base64.StdEncoding.EncodeToString([]byte(string(part)))+"?=")
	}
	return strings.Join(words, " ")
}
