// Package healthcheck asks a service whether it answers, and decides when the answers amount to a
// failure. The resource host runs it for the property HealthCheck.
package healthcheck

import (
	"errors"
	"net"
	"net/netip"
	"net/url"
	"regexp"
	"strconv"
	"strings"
)

// Target is what a check asks. Exactly one field is set.
type Target struct {
	URL     string
	Address string // host:port of a TCP server
	Command string // a command line, not yet split into words
}

// maxLength limits the text of a check, in bytes.
const maxLength = 4096

// The errors never quote the text, which may hold a password.
var (
	errForm = errors.New("give a URL (http://127.0.0.1/), a port (8080 or HOST:8080), or a command with the full path of its program")
	errPort = errors.New("the port must be a number from 1 to 65535")
	errHost = errors.New("the host must be a name or an IP address; put an IPv6 address in brackets")
)

var (
	schemePrefix = regexp.MustCompile(`^[a-zA-Z][a-zA-Z0-9+.-]*://`)
	hostName     = regexp.MustCompile(`^\w[\w.-]*$`)
)

// Parse reads the value of the property HealthCheck.
func Parse(text string) (Target, error) {
	text = strings.TrimSpace(text)
	scheme := schemePrefix.FindString(text)
	switch {
	case len(text) > maxLength:
		return Target{}, errors.New("it is longer than 4096 bytes: put a long command into a script")
	case strings.HasPrefix(strings.TrimLeft(text, `"'`), "/"):
		return Target{Command: text}, nil
	case strings.EqualFold(scheme, "http://"), strings.EqualFold(scheme, "https://"):
		return parseURL(text)
	case strings.EqualFold(scheme, "tcp://"):
		return parseAddress(strings.TrimSuffix(text[len(scheme):], "/"))
	case scheme != "":
		return Target{}, errors.New("a URL must start with http://, https:// or tcp://")
	case text != "" && strings.Trim(text, "0123456789") == "":
		return parseAddress("127.0.0.1:" + text)
	case strings.Contains(text, ":") && !strings.ContainsAny(text, " \t/"):
		return parseAddress(text)
	}
	return Target{}, errForm
}

func parseURL(text string) (Target, error) {
	u, err := url.Parse(text)
	if err != nil || strings.ContainsAny(text, " \t") {
		return Target{}, errors.New("the URL is not valid: check its host and port, and write a space as %20")
	}
	if err = checkHost(u.Hostname()); err != nil {
		return Target{}, err
	}
	if u.Port() != "" && !isPort(u.Port()) {
		return Target{}, errPort
	}
	return Target{URL: text}, nil
}

func parseAddress(text string) (Target, error) {
	host, port, err := net.SplitHostPort(text)
	if err != nil {
		return Target{}, errors.New("write the address as HOST:PORT, with an IPv6 address in brackets")
	}
	if err = checkHost(host); err != nil {
		return Target{}, err
	}
	if !isPort(port) {
		return Target{}, errPort
	}
	return Target{Address: text}, nil
}

func checkHost(host string) error {
	if _, err := netip.ParseAddr(host); err != nil && !hostName.MatchString(host) {
		return errHost
	}
	return nil
}

func isPort(text string) bool {
	port, err := strconv.ParseUint(text, 10, 16)
	return err == nil && port > 0
}
