package httpapi

import (
	"testing"

	"clusd/clusdb/registry"
	"clusd/resmon"
)

func TestCheckpoints(t *testing.T) {
	t.Parallel()
	u := withGroups(t)
	u.want(201, "POST /groups?wait=30", shop)
	const path = "/resources/app/checkpoints"
	u.want(200, "GET "+path, "", `{"paths":[]}`)
	dir := t.TempDir()
	u.guarded(path, "PATCH "+path, `{"add":["`+dir+`/a/","`+dir+`/b"]}`, `/a","`, `/b"]`)
	u.inert(409, "PATCH /resources/db/checkpoints", `{"add":["`+dir+`/c","`+dir+`/a/x"]}`, "overlaps")
	u.inert(409, "PATCH "+path, `{"add":["`+dir+`/c","`+dir+`/c/x"]}`, "overlaps")
	u.inert(404, "PATCH "+path, `{"remove":["`+dir+`/a","/none"]}`, "/none")
	u.inert(400, "PATCH "+path, `{"remove":["`+dir+`/a"],"add":["`+dir+`/a/"]}`, "name it once")
	u.inert(400, "PATCH "+path, `{"add":["etc/app"]}`, "absolute")
	u.inert(400, "PATCH "+path, `{"add":["`+dir+`/c\u0000d"]}`, "NUL")
	u.inert(400, "PATCH "+path, "", "1 to 64")
	u.guarded(path, "PATCH "+path, `{"remove":["`+dir+`/a","`+dir+`/b"],"add":["`+dir+`"]}`, `["`+dir+`"]`)
	u.monitor.Answer(func(resmon.ControlRequest) ([]byte, uint32) { return registry.EncodeSZ("it is too large"), 0 })
	u.inert(400, "PATCH "+path, `{"add":["`+t.TempDir()+`"]}`, "it is too large")
}

func TestOneNodeHasNoSharedDisks(t *testing.T) {
	t.Parallel()
	u := withGroups(t)
	u.as("reader").want(200, "GET /disks", "", "[]")
	u.inert(400, "POST /disks", "", "field disk")
	u.inert(404, "POST /disks", `{"disk":"wwn-1"}`, "/dev/disk/by-id/wwn-1")
	u.served["addDisk"] = true // see conformance/resources
}
