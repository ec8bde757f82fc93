package auth

import (
	"errors"
	"fmt"
)

// ErrProbeDone ends the handshake of a NameProbe that has learnt the name.
var ErrProbeDone = errors.New("the server has sent its name")

// NameProbe is an initiator of auth type TypeNTLM that reads the server's NetBIOS name from its
// challenge ([MS-NLMP] 2.2.2.1) and does not log on. The name is not authenticated.
type NameProbe struct {
	Name string // set when Init has returned ErrProbeDone

	started bool
}

// Init implements Initiator. Its second call always fails.
func (p *NameProbe) Init(token []byte) (reply []byte, done bool, err error) {
	if !p.started {
		p.started = true
		return NewNTLMClient("", "", "").Init(nil)
	}
	challenge, err := parseChallenge(token)
	if err != nil {
		return nil, false, err
	}
	name, err := avPair(challenge.info, avNetBIOSName)
	if err != nil {
		return nil, false, err
	}
	if len(name) == 0 {
		return nil, false, fmt.Errorf("%w: the NTLM challenge has no computer name", ErrToken)
	}
	p.Name = utf16String(name)
	return nil, false, ErrProbeDone
}

// Context implements Initiator. A probe establishes none.
func (*NameProbe) Context() Context { return nil }
