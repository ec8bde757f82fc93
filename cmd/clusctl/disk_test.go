package main

import (
	"strings"
	"testing"
)

// A script gets the exact size of a disk, and the name of the resource that it has added.
func TestDiskOutputForScripts(t *testing.T) {
	s := &server{answers: []any{clusterAnswer(`[{"link":"/dev/disk/by-id/wwn-1","size":1073742336,"problem":"it is mounted"}]`)}}
	out, err := clusctl(t, s.start(t), "disk", "list", "--all", "-o", "json")
	if err != nil || !strings.Contains(out, `"bytes": "1073742336"`) || !strings.Contains(out, `"problem": "it is mounted"`) {
		t.Errorf("%v\n%s", err, out)
	}
	s = &server{answers: []any{clusterAnswer(`{"resource":"Cluster Disk 1"}`)}}
	if out, err = clusctl(t, s.start(t), "disk", "add", "wwn-1", "-o", "name"); err != nil || out != "Cluster Disk 1\n" {
		t.Errorf("%v\n%s", err, out)
	}
}
