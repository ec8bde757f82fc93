package client

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strings"

	"clusd/opnums/proplist"
	"clusd/opnums/wire"
)

// Access is the level of access that an account has to the cluster ([MS-CMRP] 3.1.4.3.7.21).
type Access uint32

// The access levels.
const (
	AccessRead Access = 1
	AccessFull Access = 3
	AccessNone Access = 4 // removes the account from the list
)

// SetAccess grants access to the account with the security identifier sid, or denies it if deny is
// set.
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

// protect sends a control code that changes or validates the cluster's access list.
func (c *Client) protect(function uint32, list []proplist.Property) error {
	_, err := c.Cluster().Control(function, proplist.Append(nil, list))
	if unexplained(err, invalidParameter) {
		return fmt.Errorf("the change would remove full access from your own account (%s, %d): "+
			"keep full access for the account or one of its groups, or ask another administrator", invalidParameter.Name(), invalidParameter)
	}
	return err
}

const (
	securityDescriptor = "Security Descriptor" // a common property of the cluster
	validateCommon     = 0x61
)

// Security returns the cluster's security descriptor in self-relative form.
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
	return nil, errors.New("this server does not report the security descriptor of the cluster")
}

// SetSecurity replaces the cluster's security descriptor. With dry, the server only validates it.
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

// Security returns the key's owner, group and DACL in self-relative form. It omits the SACL, which
// requires a privilege.
func (k *Key) Security() ([]byte, error) {
	const limit = 128 << 10 // maximum size of a descriptor
	out, err := call[wire.GetKeySecurityOut](k.c, 40, &wire.GetKeySecurityIn{
		Key: k.h, SecurityInformation: ownerGroupDACL, Descriptor: wire.SecurityDescriptor{Descriptor: []byte{}, InSize: limit},
	})
	if err != nil {
		return nil, err
	}
	return out.Descriptor.Descriptor, nil
}

// SetSecurity replaces the given parts of the key's security descriptor: owner, group or DACL. With
// dry it sends nothing, because the protocol cannot validate a key's descriptor.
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
