package fileserver

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"
)

// The pauses between registrations in a domain's DNS, which deletes records that are not refreshed.
const (
	registerInterval   = 24 * time.Hour
	firstRegisterRetry = time.Minute
)

// registration says when a server next registers its name. The zero value is due.
type registration struct {
	due   time.Time
	retry time.Duration // the pause after the last failure; 0 after a success
}

// after returns the registration that follows an attempt.
func (r registration) after(now time.Time, err error) registration {
	if err == nil {
		return registration{due: now.Add(registerInterval)}
	}
	retry := min(max(2*r.retry, firstRegisterRetry), registerInterval)
	return registration{due: now.Add(retry), retry: retry}
}

// hostName returns the server's name in the DNS of a realm.
func (s *server) hostName(realm string) string {
	label, _, _ := strings.Cut(cmp.Or(s.networkName().Text("DnsName"), s.name()), ".")
	return strings.ToLower(label + "." + realm)
}

// register enters the server in the domain's DNS, unless its Network Name does that.
func (s *server) register(ctx context.Context, c *sambaSetup, host string) error {
	addresses, err := s.addresses()
	if err != nil || s.networkName().Text("DnsServer") != "" {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, controllerTimeout)
	defer cancel()
	_, err = c.run(ctx, "", "net", append([]string{"--machine-pass", "ads", "dns", "register", host}, addresses...)...)
	return err
}

// refreshName registers the server's name if that is due. A failure is no trouble, because an
// administrator may keep the record by hand.
func (s *server) refreshName(ctx context.Context, c *sambaSetup) {
	s.mu.Lock()
	last := s.registration
	s.mu.Unlock()
	if time.Now().Before(last.due) {
		return
	}
	host := s.hostName(c.state.Domain.Realm)
	err := s.register(ctx, c, host)
	if ctx.Err() != nil {
		return
	}
	s.mu.Lock()
	s.registration = last.after(time.Now(), err)
	s.mu.Unlock()
	text := ""
	if err != nil {
		text = fmt.Sprintf("the domain's DNS does not register %s: %v", host, err)
	}
	s.show(dnsNotice, text)
}
