// Package alert has the JSON types and the rules for the receivers of the cluster's events.
package alert

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"path"
	"regexp"
	"strings"
	"unicode"
)

// Limits of the settings.
const (
	MaxReceivers  = 10
	maxRecipients = 10   // of one mail receiver
	maxTextBytes  = 2048 // of a URL, a path, an address, a user or a password
)

// The names of the receivers in clusd.yaml. No receiver of the cluster can have them.
const (
	FileWebhook = "events.webhook"
	FileScript  = "events.script"
)

var validName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9_-]{0,39}$`)

// Format is the shape of the body that a webhook gets.
type Format string

// The formats.
const (
	OwnFormat    Format = "" // the event as JSON
	Slack        Format = "slack"
	Teams        Format = "teams"
	Alertmanager Format = "alertmanager"
)

// Settings say where events go. Exactly one of Webhook, Script and Mail is set.
type Settings struct {
	Webhook string `json:"webhook,omitempty"` // a URL; all but its scheme, host and port is a secret
	Script  string `json:"script,omitempty"`
	Mail    *Mail  `json:"mail,omitempty"`

	Format       Format `json:"format,omitempty"`       // of a webhook's body
	ProblemsOnly bool   `json:"problemsOnly,omitempty"` // only problems and unplanned incidents
}

// Receiver is a destination of events. It holds secrets, so show only its Summary.
type Receiver struct {
	Name string `json:"name"`
	Settings
}

// Request sets a receiver, or removes the one with its name.
type Request struct {
	Receiver
	DryRun bool `json:"dryRun,omitempty"`
}

// FormatStored is the reply to a Request with a format. A server of an earlier release ignores the
// format, and replies 1.
const FormatStored = 2

// Summary describes a receiver without its secrets.
type Summary struct {
	Name         string `json:"name"`
	Kind         string `json:"kind"` // webhook, script or mail
	Target       string `json:"target"`
	Mail         *Mail  `json:"mail,omitempty"`
	Format       Format `json:"format,omitempty"`
	ProblemsOnly bool   `json:"problemsOnly"`
}

// Test asks for a test event.
type Test struct {
	Receiver string `json:"receiver,omitempty"` // empty for all
}

// Result is the outcome of a test event from one node to one receiver.
type Result struct {
	Receiver string `json:"receiver"` // empty if the node could not run the test
	Node     string `json:"node"`
	Error    string `json:"error,omitempty"` // empty if the receiver has accepted the event
}

// CheckName returns why a name is not valid. The error omits the name, which may be a misplaced URL.
func CheckName(name string) error {
	if !validName.MatchString(name) {
		return errors.New("the name of a receiver has 1 to 40 ASCII letters, digits, - or _, and begins with a letter or digit")
	}
	return nil
}

// ShownName returns a name from a request as logs and errors may quote it.
func ShownName(name string) string {
	if CheckName(name) != nil && name != FileWebhook && name != FileScript {
		return "(invalid name)"
	}
	return name
}

// Is reports whether the receiver has a name, in any letter case.
func (r Receiver) Is(name string) bool { return strings.EqualFold(r.Name, name) }

// Check returns why the receiver is not valid. The error quotes no secret.
func (r Receiver) Check() error {
	if err := CheckName(r.Name); err != nil {
		return err
	}
	if err := r.checkFormat(); err != nil {
		return err
	}
	switch webhook, script, mail := r.Webhook != "", r.Script != "", r.Mail != nil; {
	case webhook && !script && !mail:
		return cmp.Or(checkText("URL", r.Webhook), CheckURL(r.Webhook))
	case script && !webhook && !mail:
		if !path.IsAbs(r.Script) {
			return errors.New("the script needs an absolute path")
		}
		return checkText("path", r.Script)
	case mail && !webhook && !script:
		return r.Mail.check()
	}
	return errors.New("a receiver needs exactly one of a webhook, a script and mail")
}

// checkFormat omits the format from its error, because that may be a misplaced URL.
func (s Settings) checkFormat() error {
	switch s.Format {
	case OwnFormat:
		return nil
	case Slack, Teams, Alertmanager:
		if s.Webhook == "" {
			return errors.New("only a webhook has a format")
		}
		return nil
	}
	return errors.New("the format must be slack, teams or alertmanager; omit it for clusd's own JSON")
}

// CheckURL returns why a text is not the URL of a webhook. The error omits the text.
func CheckURL(text string) error {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "https" && u.Scheme != "http" || u.Hostname() == "" {
		return errors.New("the webhook needs a valid URL that begins with https:// or http://")
	}
	return nil
}

func checkText(what, text string) error {
	if len(text) > maxTextBytes || strings.ContainsFunc(text, unicode.IsControl) {
		return fmt.Errorf("the %s must be one line of at most %d bytes, without control characters", what, maxTextBytes)
	}
	return nil
}

// Summary returns the receiver without its secrets.
func (r Receiver) Summary() Summary {
	s := Summary{Name: r.Name, Format: r.Format, ProblemsOnly: r.ProblemsOnly}
	switch {
	case r.Mail != nil:
		s.Kind = "mail"
		s.Target = strings.Join(r.Mail.To, ", ") + " through " + r.Mail.Server
		s.Mail = new(*r.Mail)
		s.Mail.Password = ""
	case r.Script != "":
		s.Kind = "script"
		s.Target = r.Script
	default:
		s.Kind = "webhook"
		if u, err := url.Parse(r.Webhook); err == nil {
			s.Target = u.Scheme + "://" + u.Host
		}
	}
	return s
}
