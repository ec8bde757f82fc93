package compat

import (
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"testing"

	"clusd/clusdb/sd"
	"clusd/internal/frontend/exit"
	"clusd/opnums/client"
	"clusd/opnums/proplist"
)

func TestBinaryValues(t *testing.T) {
	for value, want := range map[string]string{
		"12,0xab,255": "0cabff", "0XA, 0xb": "0a0b", "12": "0c", "0": "00", "01,02": "0102",
		"00ff": "00ff", "0012": "0012", "ab": "ab", "": "", // hex, as listings print it
		"1,256": "error", "1,,2": "error", "-1": "error", "0x100": "error",
	} {
		p := client.Property{Syntax: proplist.SyntaxBinary}
		got := "error"
		if setValue(&p, value) == nil {
			got = hex.EncodeToString(p.Data)
		}
		if got != want {
			t.Errorf("%q: got %s, want %s", value, got, want)
		}
	}
}

func TestSplitKeys(t *testing.T) {
	for value, want := range map[string][]string{`Software\A,Software\B`: {`Software\A`, `Software\B`}, "/etc/a,b,/etc/c": {"/etc/a,b", "/etc/c"}} {
		if got := splitKeys(value); !slices.Equal(got, want) {
			t.Errorf("%s: got %q", value, got)
		}
	}
}

// applied returns the SDDL of a descriptor after a value in the security format.
func applied(t *testing.T, before, value string, cluster bool) (string, error) {
	t.Helper()
	p := &client.Property{Syntax: proplist.SyntaxBinary}
	if before != "" {
		p.Data = mustMarshal(t, before)
	}
	permissions, err := parsePermissions(value)
	if err != nil {
		t.Fatal(err)
	}
	data, err := changePermissions(t.Context(), p, p, permissions, cluster)
	if err != nil {
		return "", err
	}
	d, err := sd.Parse(data)
	if err != nil {
		t.Fatal(err)
	}
	return d.SDDL()
}

func mustMarshal(t *testing.T, sddl string) []byte {
	t.Helper()
	d, err := sd.ParseSDDL(sddl)
	if err != nil {
		t.Fatal(err)
	}
	data, err := d.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func TestPermissions(t *testing.T) {
	const both = "D:(D;;0x1200a9;;;WD)(A;;FA;;;WD)(A;;FA;;;BA)"
	for _, c := range []struct {
		before, value, want string
		cluster             bool
	}{
		{"", "Everyone,grant,R", "O:BAG:BAD:(A;;0x1200a9;;;WD)", false},
		{"D:(A;;FA;;;WD)", "everyone,GRANT,r", "D:(A;;FA;;;WD)", false},
		{"D:(A;;FA;;;WD)", `BUILTIN\Administrators,deny,RC`, "D:(D;;0x1301bf;;;BA)(A;;FA;;;WD)", false},
		{both, "Everyone,set,C", "D:(A;;FA;;;BA)(A;;0x1301bf;;;WD)", false},
		{both, "Everyone,revoke,System,grant,F", "D:(D;;0x1200a9;;;WD)(A;;FA;;;BA)(A;;FA;;;SY)", false},
		{"D:", "S-1-5-21-1-2-3-4,grant,R,Administrators,grant,F", "D:(A;;CC;;;S-1-5-21-1-2-3-4)(A;;CCDC;;;BA)", true},
	} {
		if got, err := applied(t, c.before, c.value, c.cluster); got != c.want || err != nil {
			t.Errorf("%s on %s: got %s, %v, want %s", c.value, c.before, got, err, c.want)
		}
	}
}

func TestCodes(t *testing.T) {
	for _, c := range []struct {
		err   error
		level uint32
		unix  int
	}{
		{nil, 0, 0},
		{fmt.Errorf("group: %w", client.Status(5010)), 5010, 255},
		{client.Status(183), 183, 183},
		{errFailed, 5038, 255},
		{exit.Usagef("usage"), 87, exit.Usage},
		{exit.Errorf(exit.Refused, "logon"), 5, exit.Refused},
		{exit.Errorf(exit.NoServer, "down"), 1722, exit.NoServer},
		{exit.Errorf(exit.Timeout, "slow"), 997, exit.Timeout},
		{errors.New("other"), 31, exit.Failure},
	} {
		if level, unix := codes(c.err); level != c.level || unix != c.unix {
			t.Errorf("%v: got %d and %d", c.err, level, unix)
		}
	}
}
