package opnums

import (
	"regexp"
	"slices"
	"testing"

	"clusd/clusdb/schema"
	"clusd/internal/frontend/shapes"
	"clusd/opnums/admin"
)

// All that `clusd-conformance --read-only` can send is a read by the server's own tables.
func TestShapesOnlyRead(t *testing.T) {
	methods, err := rows()
	if err != nil {
		t.Fatal(err)
	}
	classes := map[string]schema.Class{
		"ClusterControl": 0, "NodeControl": schema.ClassNode, "GroupControl": schema.ClassGroup, "GroupSetControl": schema.ClassGroupSet,
		"ResourceControl": schema.ClassResource, "ResourceTypeControl": schema.ClassResourceType,
		"NetworkControl": schema.ClassNetwork, "NetInterfaceControl": schema.ClassNetInterface,
	}
	const typeCommonFormats = 0x02000065 // a read that clusd refuses ([MS-CMRP] 3.1.4.3.2.12)
	getter := regexp.MustCompile(`(^|_)(GET_|ENUM_|UNKNOWN$)`)
	for opnum, codes := range shapes.Allowed() {
		o := methods.find(opnum, 3)
		reads := slices.Contains([]access{open, read, scan, lists, release}, o.access)
		switch o.name {
		case "OpenGroupSet": // it has no variant for read access
			reads = o.access == openAll
		case "GetClusterVersion": // version 3 refuses it to all, and version 2 reads
			reads = o.v2.access == read
		}
		class, takesCode := classes[o.name]
		if takesCode {
			reads = o.access == byCode && len(codes) > 0
		}
		if !reads {
			t.Errorf("%s is not a read", o.name)
		}
		for _, code := range codes {
			info, served := admin.Controls(class)[code]
			if !served && code == typeCommonFormats {
				continue
			}
			privileged := info.NeedsAll || info.NeedsBackup || info.Action != ""
			if code&admin.ControlModifies != 0 || privileged || !getter.MatchString(info.Name) {
				t.Errorf("%s: %#08x is not a read: %+v", o.name, code, info)
			}
		}
	}
}
