package client

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strings"

	"clusd/opnums/proplist"
	"clusd/opnums/wire"
)

// Access is what an account may do with the cluster ([MS-CMRP] 3.1.4.3.7.21).
type Access uint32

// The kinds of access.
const (
	AccessRead Access = 1
	AccessFull Access = 3
	AccessNone Access = 4 // takes the account out of the list
)

// SetAccess lets an account in, or keeps it out when deny is set. sid is its security identifier.
func (c *Client) SetAccess(sid string, access Access, deny bool) error {
	kind := uint32(0)
	switch {
	case access == AccessNone:
		kind = 2
	case deny:
		kind = 1
	}
	word := func(v uint32) []proplist.Value {
		return []proplist.Value{{Syntax: proplist.SyntaxDWord, Data: binary.LittleEndian.AppendUint32(nil, v)}}
	}
	list := []proplist.Property{
		{Name: "AccountSID", Values: []proplist.Value{{Syntax: proplist.SyntaxSZ, Data: proplist.AppendText(nil, sid)}}},
		{Name: "AccountAccessMask", Values: word(uint32(access))},
		{Name: "AccountAccessType", Values: word(kind)},
	}
	return c.protect(0x4000f2, list)
}

// protect changes who may do what with the cluster, or only has the change checked, as function says.
func (c *Client) protect(function uint32, list []proplist.Property) error {
	_, err := c.Cluster().Control(function, proplist.Append(nil, list))
	if errors.Is(err, invalidParameter) {
		return fmt.Errorf("the cluster refuses what takes full access from the account that asks for it (%s, %d): "+
			"let that account or a group of it keep full access, or have another administrator do this", invalidParameter.Name(), invalidParameter)
	}
	return err
}

const (
	securityDescriptor = "Security Descriptor" // a common property of the cluster
	validateCommon     = 0x61
)

// Security reads the security descriptor of the cluster, in self-relative form.
func (c *Client) Security() ([]byte, error) {
	list, err := c.Cluster().list(getCommon)
	if err != nil {
		return nil, err
	}
	for i := range list {
		if strings.EqualFold(list[i].Name, securityDescriptor) {
			return list[i].Data, nil
		}
	}
	return nil, errors.New("this server does not tell the security descriptor of the cluster")
}

// SetSecurity replaces the security descriptor of the cluster; with dry the server only says whether it would take it.
func (c *Client) SetSecurity(raw []byte, _ uint32, dry bool) error {
	function := uint32(setCommon)
	if dry {
		function = validateCommon
	}
	return c.protect(function, []proplist.Property{{
		Name: securityDescriptor, Values: []proplist.Value{{Syntax: proplist.SyntaxBinary, Data: raw}},
	}})
}

const ownerGroupDACL = 1 | 2 | 4 // SECURITY_INFORMATION ([MS-DTYP] 2.4.7)

// Security reads owner, group and DACL of the key, in self-relative form. A SACL takes a privilege to read.
func (k *Key) Security() ([]byte, error) {
	const most = 128 << 10 // as much as there can be
	out, err := call[wire.GetKeySecurityOut](k.c, 40, &wire.GetKeySecurityIn{
		Key: k.h, SecurityInformation: ownerGroupDACL, Descriptor: wire.SecurityDescriptor{Descriptor: []byte{}, InSize: most},
	})
	if err != nil {
		return nil, err
	}
	return out.Descriptor.Descriptor, nil
}

// SetSecurity replaces those parts of the security descriptor of the key, which are of those that Security reads. With dry it does
// nothing, for no server only checks a key's.
func (k *Key) SetSecurity(raw []byte, parts uint32, dry bool) error {
	if parts&^ownerGroupDACL != 0 {
		return errors.New("clusctl does not set S: of keys; allowed: the parts O:, G: and D: of SDDL")
	}
	if dry {
		return nil
	}
	size := uint32(len(raw))
	_, err := call[wire.Result](k.c, 39, &wire.SetKeySecurityIn{
		Key: k.h, SecurityInformation: parts, Descriptor: wire.SecurityDescriptor{Descriptor: raw, InSize: size, OutSize: size},
	})
	return err
}
