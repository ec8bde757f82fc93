package role

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"clusd/internal/api/bulk"
	"clusd/internal/api/clones"
	"clusd/internal/api/drbd"
	"clusd/opnums/proplist"
)

func TestFileServerOnReplicatedDisk(t *testing.T) {
	text := func(name, value string) bulk.Property {
		return bulk.Property{Name: name, Private: true, Syntax: proplist.SyntaxSZ, Data: proplist.AppendText(nil, value)}
	}
	data := clones.Clone{
		Name: "data", Nodes: []string{"A", "B"}, Roles: []clones.Member{{Resource: "data-primary"}},
		Stored: []bulk.Property{{Name: drbd.PropMinor, Private: true, Syntax: proplist.SyntaxDWord, Data: []byte{12, 0, 0, 0}}},
	}
	stored := []bulk.Property{text("Device", "/dev/drbd12"), text("MountPoint", "/data")}
	disk := bulk.Resource{ID: "2", Name: "old", Type: diskType, Stored: stored, Dependencies: "[1]"}
	loose := bulk.Resource{ID: "2", Name: "old", Type: diskType, Stored: stored}
	pool := bulk.Resource{ID: "3", Name: "pool", Type: "Storage Pool", Dependencies: "[1]"}
	volume := bulk.Resource{ID: "4", Name: "volume", Type: diskType, Stored: stored[1:], Dependencies: "[3]"}
	const created = "{Data [] [data-disk] [{data-disk Physical Disk [Device=/dev/drbd12 MountPoint=/srv/files] [data-primary]}] /srv/files  [[A B]"
	for name, c := range map[string]struct {
		disk   string
		others []bulk.Resource
		want   string
	}{
		"no Physical Disk yet":     {"DATA", nil, created},
		"named by its role":        {"data-primary", nil, created},
		"with a Physical Disk":     {"data", []bulk.Resource{disk}, "{Data [] [old] [] /data  [[A B]"},
		"named by that disk":       {"old", []bulk.Resource{disk}, "{Data [] [old] [] /data  [[A B]"},
		"a volume of a pool on it": {"volume", []bulk.Resource{pool, volume}, "{Data [] [volume] [] /data  [[A B]"},
		"used by a pool":           {"data", []bulk.Resource{pool, volume}, `"pool" already uses`},
		"a missing dependency":     {"data", []bulk.Resource{loose}, "must depend on its primary role"},
		"a second server":          {"data", []bulk.Resource{disk, {ID: "5", Type: "File Server"}}, "has a file server already"},
	} {
		group := &bulk.Group{Name: "Data", Resources: append([]bulk.Resource{{ID: "1", Name: "data-primary"}}, c.others...)}
		read := func(wanted string) (*bulk.Group, *bulk.Resource, error) {
			return group, &group.Resources[slices.IndexFunc(group.Resources, func(r bulk.Resource) bool { return r.Name == wanted })], nil
		}
		for frontEnd, share := range map[string]*firstShare{"clusctl": {name: "docs"}, "the cmdlet": nil} {
			f := &diskFinder{read: read, server: "Files", share: share, replicated: []clones.Clone{data}}
			var got any = f.add(c.disk)
			if got == nil {
				got = f.storage
			}
			if !strings.Contains(fmt.Sprint(got), c.want) {
				t.Errorf("%s, from %s: got %v, want %s", name, frontEnd, got, c.want)
			}
		}
	}
}
