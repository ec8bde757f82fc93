package alert

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/mail"
	"strconv"
	"strings"
)

// The ways to encrypt the connection to an SMTP server.
const (
	StartTLS    = "starttls" // a server that does not offer it gets no mail
	ImplicitTLS = "tls"
	NoTLS       = "none"
)

// implicitTLSPort is the port for submission over TLS in RFC 8314.
const implicitTLSPort = 465

// Mail says how to send events through an SMTP server.
type Mail struct {
	Server   string   `json:"server"`        // HOST:PORT
	TLS      string   `json:"tls,omitempty"` // see Encryption
	User     string   `json:"user,omitempty"`
	Password string   `json:"password,omitempty"`
	From     string   `json:"from"`
	To       []string `json:"to"`
}

// HostPort splits Server.
func (m *Mail) HostPort() (host string, port int, err error) {
	host, digits, errSplit := net.SplitHostPort(m.Server)
	number, errPort := strconv.ParseUint(digits, 10, 16)
	if errSplit != nil || errPort != nil || number == 0 || host == "" || strings.ContainsAny(host, "/@ ") {
		return "", 0, errors.New("give the SMTP server as HOST:PORT, such as mail.example.com:587")
	}
	return host, int(number), nil
}

// Encryption returns TLS or its default, which is ImplicitTLS at port 465 and otherwise StartTLS.
func (m *Mail) Encryption() string {
	if m.TLS != "" {
		return strings.ToLower(m.TLS)
	}
	if _, port, _ := m.HostPort(); port == implicitTLSPort {
		return ImplicitTLS
	}
	return StartTLS
}

func (m *Mail) check() error {
	if _, _, err := m.HostPort(); err != nil {
		return err
	}
	switch mode := m.Encryption(); {
	case mode != StartTLS && mode != ImplicitTLS && mode != NoTLS:
		return fmt.Errorf("the TLS mode %.20q is not allowed; allowed: starttls, tls, none", m.TLS)
	case (m.User == "") != (m.Password == ""):
		return errors.New("a login at the SMTP server needs both a user and a password")
	case m.User != "" && mode == NoTLS:
		return errors.New("a login without TLS would reveal the password: use starttls or tls")
	case len(m.To) == 0 || len(m.To) > maxRecipients:
		return fmt.Errorf("mail needs 1 to %d recipients", maxRecipients)
	}
	for _, to := range m.To {
		if err := checkAddress("recipient", to); err != nil {
			return err
		}
	}
	return cmp.Or(checkAddress("sender", m.From), checkText("server", m.Server), checkText("user", m.User), checkText("password", m.Password))
}

func checkAddress(what, address string) error {
	if _, err := mail.ParseAddress(address); err != nil {
		return fmt.Errorf("the %s %.80q is not a mail address", what, address)
	}
	return checkText(what, address)
}
