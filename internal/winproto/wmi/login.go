package wmi

import (
	"clusd/internal/winproto/cim"
	"clusd/internal/winproto/dcom"
)

const (
	// defaultNamespace is the namespace that a caller must be able to read to activate WMI.
	defaultNamespace = "root/cimv2"
	// maxNamespace limits the bytes of a namespace's name.
	maxNamespace = 1024
)

// activate creates the login object. It has no state, so its value is the Server.
func (s *Server) activate(c *dcom.Call) (dcom.Object, error) {
	if err := s.mayRead(c); err != nil {
		if cim.AsError(err).Status == cim.AccessDenied {
			return dcom.Object{}, dcom.AccessDenied
		}
		return dcom.Object{}, resultOf(err)
	}
	return dcom.Object{Value: s, Interfaces: []dcom.GUID{iidLevel1Login, iidLoginClientID}}, nil
}

// establishPosition answers that unknown locales are ignored ([MS-WMI] 3.1.4.1.1).
func (*Server) establishPosition(_ *dcom.Call, _ *establishPositionIn, out *numberOut) error {
	out.Number = 1
	return nil
}

// requestChallenge fails as [MS-WMI] 3.1.4.1.2 prescribes.
func (*Server) requestChallenge(_ *dcom.Call, _ *struct{}, out *challengeOut) error {
	const size = 16
	*out = challengeOut{Size: size, Length: size, Reserved: make([]byte, size)}
	return status(cim.NotSupported)
}

// wbemLogin fails as [MS-WMI] 3.1.4.1.3 prescribes.
func (*Server) wbemLogin(*dcom.Call, *struct{}, *pointerOut) error { return dcom.NotImplemented }

// ntlmLogin opens a namespace. Despite its name, it also serves clients that use Kerberos.
func (s *Server) ntlmLogin(c *dcom.Call, in *loginIn, out *pointerOut) error {
	if err := s.checkFlags(c, "IWbemLevel1Login.NTLMLogin", in.Flags, 0); err != nil {
		return err
	}
	if in.Namespace == "" {
		return status(cim.InvalidParameter)
	}
	opened, err := s.connect(c, in.Namespace)
	if err == nil {
		out.Pointer, err = opened.export(c)
	}
	return err
}

// setClientInfo accepts the client's name. It is not used, because the client can claim any name.
func (*Server) setClientInfo(*dcom.Call, *clientInfoIn, *resultOut) error { return nil }

// connect checks that the caller can open a namespace.
func (s *Server) connect(c *dcom.Call, namespace string) (*services, error) {
	if len(namespace) > maxNamespace {
		return nil, status(cim.QuotaExceeded)
	}
	namespace = cim.NormalizeNamespace(namespace)
	if _, err := s.cfg.Open(c.Call, namespace); err != nil {
		return nil, err
	}
	return &services{server: s, namespace: namespace}, nil
}
