package logging

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/netip"
	"sync"
	"time"
)

// Every clusctl command logs on, so successful logons would outnumber all other lines. By default a
// logon is logged once per logonInterval for each client. maxLogonClients limits the memory for
// that: when it is exceeded, all clients are forgotten.
const (
	logonInterval   = time.Hour
	maxLogonClients = 1024
)

// logonFilter is a writer of JSON log lines that drops repeated logons. The next line for the same
// client has the number of dropped ones in the field "repeats". It is safe for concurrent use.
type logonFilter struct {
	out io.Writer
	now func() time.Time

	mu      sync.Mutex // guards clients
	clients map[logonClient]logonCount
}

// logonClient holds the fields of a logon line that tell clients apart. Remote has no port.
type logonClient struct {
	Message, User, Domain, SID, Remote string

	Type  int `json:"auth_type"`
	Level int `json:"auth_level"`
}

type logonCount struct {
	logged  time.Time
	dropped int
}

func (f *logonFilter) Write(line []byte) (int, error) {
	const message = "logged on"
	var c logonClient
	if !bytes.Contains(line, []byte(message)) || json.Unmarshal(line, &c) != nil || c.Message != message {
		return f.out.Write(line)
	}
	if remote, err := netip.ParseAddrPort(c.Remote); err == nil {
		c.Remote = remote.Addr().String()
	}
	dropped, due := f.count(c)
	if !due {
		return len(line), nil
	}
	text := line
	if dropped > 0 {
		text = fmt.Appendf(nil, `{"repeats":%d,%s`, dropped, line[1:])
	}
	_, err := f.out.Write(text)
	return len(line), err
}

// count counts a logon. It reports whether it is to be logged, and how many were dropped before it.
func (f *logonFilter) count(c logonClient) (dropped int, due bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	now := f.now()
	last, known := f.clients[c]
	if known && now.Sub(last.logged) < logonInterval {
		f.clients[c] = logonCount{last.logged, last.dropped + 1}
		return 0, false
	}
	if f.clients == nil || !known && len(f.clients) >= maxLogonClients {
		f.clients = map[logonClient]logonCount{}
	}
	f.clients[c] = logonCount{logged: now}
	return last.dropped, true
}
