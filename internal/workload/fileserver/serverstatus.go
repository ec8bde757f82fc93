package fileserver

import (
	"fmt"
	"slices"
	"strings"

	"clusd/resmon/types"
)

// The subjects of a server's status, in the order in which they are shown.
const (
	domainNotice = iota
	dnsNotice
	usersNotice
	portNotice
	upgradeNotice
	noticeCount
)

// warn sets a trouble, and shows it in the status too. The zero Trouble ends both.
func (s *server) warn(subject int, t types.Trouble) {
	names := [noticeCount]string{"domain", "dns", "users", "port", "upgrade"}
	types.SetTrouble(s.env, names[subject], t)
	if t.Advice != "" {
		t.Text += ": " + t.Advice
	}
	s.show(subject, t.Text)
}

// show sets what the status says about one subject.
func (s *server) show(subject int, text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.notices[subject] == text {
		return
	}
	s.notices[subject] = text
	s.env.Status(strings.Join(slices.DeleteFunc(slices.Clone(s.notices[:]), func(n string) bool { return n == "" }), "; "), 0)
}

// rival describes a program that has the server's port on all addresses, or returns the zero
// Trouble. Another smbd shares the port, but gets the clients while this one starts or stops.
func (s *server) rival() types.Trouble {
	if !takenOnAllAddresses(s.port()) {
		return types.Trouble{}
	}
	return types.Trouble{
		Kind: types.InDanger, Text: fmt.Sprintf("another program listens on port %s of all addresses of %s", s.port(), s.resource.Node),
		Advice: "if it is an unused Samba, run systemctl disable --now smbd",
	}
}
