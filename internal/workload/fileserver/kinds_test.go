package fileserver

import (
	"strings"
	"testing"

	"clusd/internal/testkit/tooltest"
	"clusd/resmon/types"
)

// Each type explains what is wrong with its properties before they are stored.
func TestCheck(t *testing.T) {
	type p = types.Properties
	for _, c := range []struct {
		kind       string
		properties p
		want       string // part of the reason; "" is valid
	}{
		{"File Server", p{"Options": []string{"log level = 1"}}, ""},
		{"File Server", p{"Options": []string{"log level"}}, "NAME = VALUE"},
		{"File Server", p{"Options": []string{"Include = /x"}}, "set by clusd"},
		{"File Server", p{"Options": []string{"bind interfaces only = no"}}, "set by clusd"},
		{"File Server", p{"Name": "A234567890123456"}, "NetBIOS"},
		{"File Share", p{"ShareName": "data", "Path": "/srv/data", "Options": []string{"valid users = @staff"}}, ""},
		{"File Share", p{"ShareName": strings.Repeat("盘", 80)}, ""},
		{"File Share", p{"ShareName": strings.Repeat("盘", 81)}, "at most 80"},
		{"File Share", p{"ShareName": "a/b"}, "not a valid share name"},
		{"File Share", p{"ShareName": "Global"}, "not a valid share name"},
		{"File Share", p{"Path": "data"}, "absolute"},
		{"File Share", p{permissions: []byte(everybody)}, ""},
		{"File Share", p{permissions: []byte(everybody[:40])}, "not a self-relative"},
		{"NFS Share", p{"Clients": []string{"192.0.2.0/24", "*"}, "Path": "/srv"}, ""},
		{"NFS Share", p{"Clients": []string{"a (rw)"}}, "not a host"},
		{"NFS Share", p{"Options": "rw sync"}, "form"},
		{"NFS Share", p{"Options": `rw,"sync`}, "form"},
		{"NFS Share", p{"Clients": []string{"a\nb"}}, "not a host"},
		{"NFS Share", p{"Clients": []string{`"a`}}, "not a host"},
		{"NFS Share", p{"Path": "/srv/a\nb"}, "line break"},
		{"File Share", p{"Path": "/srv/100% done", "Remark": `50%off "all" day`}, ""},
		{"File Share", p{"Path": "/srv/100%done"}, "would replace %d"},
		{"File Share", p{"Path": "/srv/%$(HOME)"}, "would replace %$("},
		{"File Share", p{"Path": "/srv/data "}, "white space"},
		{"File Share", p{"ShareName": "data "}, "white space"},
		{"File Share", p{"ShareName": "a\nb"}, "line break"},
		{"File Share", p{"Remark": "50%discount"}, "would replace %d"},
		{"File Share", p{"Remark": `"quoted"`}, "quotes"},
		{"File Share", p{"Remark": "a\nb"}, "line break"},
		{"File Server", p{"Name": "A%h"}, "NetBIOS"},
		{"File Server", p{"PasswordDatabase": "/srv/%U.tdb"}, "would replace %U"},
		{"File Server", p{"PasswordDatabase": "/srv/a  b.tdb"}, "white space"},
		{"File Server", p{"PasswordDatabase": "/srv/a\nguest account = root"}, "line break"},
		{"File Server", p{"PasswordDatabase": `/srv/a\`}, "backslash"},
	} {
		tooltest.WantValidation(t, Kinds(nil), c.kind, c.properties, c.want)
	}
}
