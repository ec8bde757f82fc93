package eventhook

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/textproto"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/wneessen/go-mail"
	"github.com/wneessen/go-mail/smtp"

	"clusd/internal/api/alert"
	"clusd/internal/text/printable"
)

const (
	maxSubjectRunes = 200
	runesPerWord    = 11 // so that an encoded word has at most the 75 bytes of RFC 2047

	replyTimeout   = 2 * time.Minute  // of the greeting, the login, and each command
	confirmTimeout = 10 * time.Minute // of the reply to a message; RFC 5321, 4.5.3.2.6
	quitTimeout    = time.Second
)

var (
	enhancedCode = regexp.MustCompile(`^[245]\.\d{1,3}\.\d{1,3}\b`) // RFC 3463
	fullName     = regexp.MustCompile(`^([A-Za-z0-9]([A-Za-z0-9-]*[A-Za-z0-9])?\.)+[A-Za-z]([A-Za-z0-9-]*[A-Za-z0-9])?$`)
)

// sendMail sends one message to the recipients that lack it, and notes their answers in d. roots is
// nil for the system's certificate authorities.
func sendMail(ctx context.Context, m *alert.Mail, roots *x509.CertPool, connectTimeout time.Duration, d *delivery) error {
	message, err := newMessage(m, &d.Event)
	if err != nil {
		return err
	}
	all, err := message.GetRecipients()
	if err != nil {
		return err
	}
	recipients := slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(all))), d.skips)
	if len(recipients) == 0 {
		return d.rejection
	}
	conn, err := (&net.Dialer{Timeout: connectTimeout}).DialContext(ctx, "tcp", m.Server)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	c, err := logIn(ctx, conn, m, roots)
	if err != nil {
		return withoutLogin(m, err)
	}
	err = transmit(c, message, recipients, d)
	if c.UpdateDeadline(quitTimeout) == nil {
		_ = c.Quit() // the server has answered the message by then
	}
	return err
}

// logIn greets the server, and secures the connection.
func logIn(ctx context.Context, conn net.Conn, m *alert.Mail, roots *x509.CertPool) (*smtp.Client, error) {
	host, port, err := m.HostPort()
	if err != nil {
		return nil, err
	}
	secure := &tls.Config{ServerName: host, RootCAs: roots, MinVersion: tls.VersionTLS12}
	dial := func(context.Context, string, string) (net.Conn, error) {
		if m.Encryption() == alert.ImplicitTLS {
			return tls.Client(conn, secure), nil
		}
		return conn, nil
	}
	hostname, _ := os.Hostname() // the address replaces it
	options := []mail.Option{
		mail.WithPort(port), mail.WithDialContextFunc(dial), mail.WithTLSConfig(secure), mail.WithTimeout(replyTimeout),
		mail.WithHELO(helloName(hostname, conn.LocalAddr().String())),
	}
	if m.Encryption() != alert.StartTLS {
		options = append(options, mail.WithTLSPolicy(mail.NoTLS))
	}
	if m.User != "" {
		options = append(options, mail.WithUsername(m.User), mail.WithPassword(m.Password),
			mail.WithOpportunisticSMTPAuth(mail.SMTPAuthPlain, mail.SMTPAuthLogin))
	}
	c, err := mail.NewClient(host, options...)
	if err != nil {
		return nil, err
	}
	return c.DialToSMTPClientWithContext(ctx)
}

// helloName returns the argument of EHLO: a full host name, or else the address of the connection's
// local end. See RFC 5321, 4.1.4.
func helloName(hostname, local string) string {
	end, err := netip.ParseAddrPort(local)
	if err != nil || fullName.MatchString(hostname) && !strings.HasSuffix(hostname, ".localdomain") {
		return hostname
	}
	address := end.Addr().Unmap().WithZone("")
	if address.Is6() {
		return "[IPv6:" + address.String() + "]"
	}
	return "[" + address.String() + "]"
}

// transmit sends a message to the recipients that the server admits. The library's own Send gives
// up if the server refuses one of them.
func transmit(c *smtp.Client, message *mail.Msg, recipients []string, d *delivery) error {
	from, err := message.GetSender(false)
	if err != nil {
		return err
	}
	if err = c.Mail(from); err != nil {
		return refusalOf("the sender", err)
	}
	var admitted []string
	var deferral error
	for _, to := range recipients {
		if err = c.UpdateDeadline(replyTimeout); err != nil {
			return err
		}
		switch err = refusalOf("recipient "+to, c.Rcpt(to)); {
		case err == nil:
			admitted = append(admitted, to)
		case errors.Is(err, errRejected):
			d.Done = append(d.Done, to)
			d.rejection = err
		default:
			deferral = err
		}
	}
	if admitted != nil {
		err = refusalOf("the message", writeData(c, message))
		if err != nil && !errors.Is(err, errRejected) {
			return err
		}
		if err != nil {
			d.rejection = err
		}
		d.Done = append(d.Done, admitted...)
	}
	if deferral != nil {
		return deferral
	}
	return d.rejection
}

func writeData(c *smtp.Client, message *mail.Msg) error {
	w, err := c.Data()
	if err != nil {
		return err
	}
	if err = c.UpdateDeadline(confirmTimeout); err != nil {
		return err
	}
	if _, err = message.WriteTo(w); err != nil {
		return err
	}
	return w.Close()
}

// refusalOf names the step of an error, and marks a permanent refusal. It returns nil for nil.
func refusalOf(step string, err error) error {
	if err == nil {
		return nil
	}
	if reply, ok := errors.AsType[*textproto.Error](err); ok && reply.Code/100 == 5 {
		return fmt.Errorf("%w: %s: %w", errRejected, step, err)
	}
	return fmt.Errorf("%s: %w", step, err)
}

// withoutLogin keeps only the codes of a server's refusal, whose text may echo the password in any
// encoding. A permanent refusal is not repeated, because that could lock the account.
func withoutLogin(m *alert.Mail, err error) error {
	if m.User == "" {
		return refusalOf("the greeting", err)
	}
	if _, garbled := errors.AsType[textproto.ProtocolError](err); garbled {
		return errors.New("the server has sent no valid SMTP response")
	}
	refusal, ok := errors.AsType[*textproto.Error](err)
	if !ok {
		return err
	}
	status := strings.TrimSpace(fmt.Sprintf("%d %s", refusal.Code, enhancedCode.FindString(refusal.Msg)))
	err = errors.New("the login has failed with SMTP status " + status)
	if refusal.Code/100 == 5 {
		return fmt.Errorf("%w: %w", errRejected, err)
	}
	return err
}

func newMessage(to *alert.Mail, e *Event) (*mail.Msg, error) {
	m := mail.NewMsg()
	if err := errors.Join(m.From(to.From), m.To(to.To...)); err != nil {
		return nil, err
	}
	m.Subject(subject(e))
	m.SetUserAgent("clusd")
	m.SetGenHeader("Auto-Submitted", "auto-generated")
	m.SetMessageIDWithValue(messageID(m.GetFrom()[0].Address, e))
	var body strings.Builder
	fmt.Fprintf(&body, "%s\n\n", printable.String(e.Text))
	if lines := e.incidentLines(maxIncidents); lines != nil {
		fmt.Fprintf(&body, "%s\n\n", strings.Join(lines, "\n"))
	}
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
	return m, nil
}

// messageID is the same on every node and in every attempt, so that a mailbox can drop a second
// copy.
func messageID(from string, e *Event) string {
	domain := from[strings.LastIndex(from, "@")+1:]
	if !fullName.MatchString(domain) {
		domain = "clusd.invalid"
	}
	sum := sha256.Sum256([]byte(e.ID + "\n" + e.Cluster + "\n" + e.Text))
	return fmt.Sprintf("%x@%s", sum[:16], domain)
}

// subject returns one line. The library leaves ASCII as it is, so subject encodes a name that a mail
// reader would otherwise take for an encoded word.
func subject(e *Event) string {
	text := fmt.Sprintf("%.*s", maxSubjectRunes, e.title())
	if !strings.Contains(text, "=?") {
		return text
	}
	var words []string
	for part := range slices.Chunk([]rune(text), runesPerWord) {
		words = append(words, "=?UTF-8?b?"+base64.StdEncoding.EncodeToString([]byte(string(part)))+"?=")
	}
	return strings.Join(words, " ")
}
