package directory

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"

	"github.com/go-ldap/ldap/v3"

	"clusd/internal/api/domain"
)

// Attributes of an account.
const (
	attrServices    = "servicePrincipalName"
	attrControl     = "userAccountControl"
	attrDescription = "description"
	attrEncryption  = "msDS-SupportedEncryptionTypes"
)

// Bits of userAccountControl ([MS-ADTS] 2.2.16).
const (
	accountDisabled    = 0x2
	passwordOptional   = 0x20
	workstationAccount = 0x1000
	passwordLasts      = 0x10000
)

// aesTypes are the bits of msDS-SupportedEncryptionTypes for AES128 and AES256 ([MS-KILE] 2.2.7).
const aesTypes = 0x18

// Computer is the account of a computer.
type Computer struct {
	DN          string
	GUID        string // 32 hexadecimal digits, in the order of the bytes
	Description string
	Services    []string // its service principal names
	Disabled    bool
	Prepared    bool // no machine has joined as it
	Writable    bool // the account of the connection may change its services

	PasswordSet   string // its pwdLastSet
	KeepsPassword bool   // an administrator has set "password never expires"

	sid                 []byte
	control, encryption int // the bits of attrControl and attrEncryption
}

// Computer returns the account name$, or ErrNotFound.
func (c *Conn) Computer(name string) (*Computer, error) {
	e, err := c.find(c.base, ldap.ScopeWholeSubtree, "(sAMAccountName="+ldap.EscapeFilter(name)+"$)",
		"objectGUID", "objectSid", "pwdLastSet", "allowedAttributesEffective", attrDescription, attrServices, attrControl, attrEncryption)
	if err != nil {
		return nil, fmt.Errorf("find the account %s$: %w", name, err)
	}
	_, err = c.find(e.DN, ldap.ScopeBaseObject, domain.InUse, "objectClass")
	unused := errors.Is(err, ErrNotFound)
	if err != nil && !unused {
		return nil, fmt.Errorf("read the account %s$: %w", name, err)
	}
	control, _ := strconv.Atoi(e.GetEqualFoldAttributeValue(attrControl))       // without it, the account is not prepared
	encryption, _ := strconv.Atoi(e.GetEqualFoldAttributeValue(attrEncryption)) // it need not be set
	return &Computer{
		DN: e.DN, GUID: hex.EncodeToString(e.GetEqualFoldRawAttributeValue("objectGUID")), sid: e.GetEqualFoldRawAttributeValue("objectSid"),
		Description: e.GetEqualFoldAttributeValue(attrDescription), Services: e.GetEqualFoldAttributeValues(attrServices),
		Disabled: control&accountDisabled != 0, Prepared: unused && control&workstationAccount != 0,
		Writable:    Contains(e.GetEqualFoldAttributeValues("allowedAttributesEffective"), attrServices),
		PasswordSet: e.GetEqualFoldAttributeValue("pwdLastSet"), KeepsPassword: control&passwordLasts != 0, control: control, encryption: encryption,
	}, nil
}

// Contains reports whether a list has a name. The directory ignores case.
func Contains(list []string, name string) bool {
	return slices.ContainsFunc(list, func(other string) bool { return strings.EqualFold(other, name) })
}

// Settings are the attributes that make an account usable.
type Settings struct {
	Name        string // without the $
	Host        string // its name in DNS
	Description string
	Password    string
}

// attributes returns the attributes that make the account a usable. They keep its description and
// its other flags.
func (s Settings) attributes(a *Computer) []ldap.Attribute {
	list := []ldap.Attribute{
		{Type: attrControl, Vals: []string{strconv.Itoa(a.control&^(accountDisabled|passwordOptional) | workstationAccount)}},
		{Type: attrEncryption, Vals: []string{strconv.Itoa(a.encryption | aesTypes)}},
		{Type: "unicodePwd", Vals: quotedPassword(s.Password)},
	}
	if a.Description == "" {
		list = append(list, ldap.Attribute{Type: attrDescription, Vals: []string{s.Description}})
	}
	return list
}

// quotedPassword returns the value of unicodePwd ([MS-ADTS] 3.1.1.3.1.5.1).
func quotedPassword(password string) []string {
	var b []byte
	for _, unit := range utf16.Encode([]rune(`"` + password + `"`)) {
		b = binary.LittleEndian.AppendUint16(b, unit)
	}
	return []string{string(b)}
}

// Create creates an enabled account in a container, in one step.
func (c *Conn) Create(container string, s Settings) error {
	r := &ldap.AddRequest{DN: "CN=" + ldap.EscapeDN(s.Name) + "," + container}
	r.Attribute("objectClass", []string{"computer"})
	r.Attribute("sAMAccountName", []string{s.Name + "$"})
	r.Attribute("dNSHostName", []string{s.Host})
	r.Attributes = append(r.Attributes, s.attributes(new(Computer))...)
	if err := c.ldap.Add(r); err != nil {
		return fmt.Errorf("create %s: %w", r.DN, explain(err))
	}
	return nil
}

// Reset enables an existing account and gives it a password, in one step. It sets no host name,
// because Samba cannot remove that again.
func (c *Conn) Reset(a *Computer, s Settings) error {
	r := &ldap.ModifyRequest{DN: a.DN}
	for _, attribute := range s.attributes(a) {
		r.Replace(attribute.Type, attribute.Vals)
	}
	return c.modify("reset", r)
}

// SetPassword replaces the password of an account.
func (c *Conn) SetPassword(a *Computer, password string) error {
	r := &ldap.ModifyRequest{DN: a.DN}
	r.Replace("unicodePwd", quotedPassword(password))
	return c.modify("set the password of", r)
}

// Delete deletes an account.
func (c *Conn) Delete(a *Computer) error {
	if err := c.ldap.Del(&ldap.DelRequest{DN: a.DN}); err != nil {
		return fmt.Errorf("delete %s: %w", a.DN, explain(err))
	}
	return nil
}

// Vacate disables an account, and removes the given services and description if it has them.
func (c *Conn) Vacate(a *Computer, services []string, description string) error {
	r := &ldap.ModifyRequest{DN: a.DN}
	r.Replace(attrControl, []string{strconv.Itoa(a.control | accountDisabled)})
	if own := slices.DeleteFunc(slices.Clone(a.Services), func(s string) bool { return !Contains(services, s) }); len(own) > 0 {
		r.Delete(attrServices, own)
	}
	if description != "" && a.Description == description {
		r.Delete(attrDescription, []string{description})
	}
	return c.modify("disable", r)
}

// ServiceOwner returns the distinguished name of the account that has a service principal name, or
// ErrNotFound.
func (c *Conn) ServiceOwner(service string) (string, error) {
	e, err := c.find(c.base, ldap.ScopeWholeSubtree, "("+attrServices+"="+ldap.EscapeFilter(service)+")", "objectClass")
	if err != nil {
		return "", fmt.Errorf("find %s: %w", service, err)
	}
	return e.DN, nil
}

// AddService gives an account a service principal name, unless it has that.
func (c *Conn) AddService(a *Computer, service string) error {
	r := &ldap.ModifyRequest{DN: a.DN, Controls: permissive()}
	r.Add(attrServices, []string{service})
	return c.modify("add "+service+" to", r)
}

// RemoveService takes a service principal name from an account, if it has that.
func (c *Conn) RemoveService(a *Computer, service string) error {
	r := &ldap.ModifyRequest{DN: a.DN, Controls: permissive()}
	r.Delete(attrServices, []string{service})
	return c.modify("remove "+service+" from", r)
}

// permissive returns the control with which a change succeeds that has been made already
// ([MS-ADTS] 3.1.1.3.4.1.8).
func permissive() []ldap.Control {
	return []ldap.Control{ldap.NewControlString("1.2.840.113556.1.4.1413", false, "")}
}

func (c *Conn) modify(action string, r *ldap.ModifyRequest) error {
	if err := c.ldap.Modify(r); err != nil {
		return fmt.Errorf("%s %s: %w", action, r.DN, explain(err))
	}
	return nil
}

// MayCreate reports whether the account of the connection may create computers in a container.
func (c *Conn) MayCreate(container string) (bool, error) {
	const attribute = "allowedChildClassesEffective"
	e, err := c.read(container, attribute)
	if err != nil {
		return false, fmt.Errorf("read %s: %w", container, err)
	}
	return Contains(e.GetEqualFoldAttributeValues(attribute), "computer"), nil
}
