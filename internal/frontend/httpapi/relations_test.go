package httpapi

import (
	"strconv"
	"strings"
	"testing"
)

// withGroups returns an administrator of a new cluster that has some empty groups.
func withGroups(t *testing.T, names ...string) *user {
	t.Helper()
	u := newFixture(t).browser("admin")
	u.await("GET /overview", `"well":true`)
	for _, name := range names {
		u.want(201, "POST /groups", `{"name":`+strconv.Quote(name)+`}`)
	}
	return u
}

func TestGroupRelations(t *testing.T) {
	t.Parallel()
	u := withGroups(t, "DB", "Base", awkward)
	u.want(201, "POST /clones", cloneBody("mount", ""))
	u.want(201, "POST /group-sets", `{"name":"First","groups":["Base"]}`)
	u.inert(404, "POST /groups", `{"name":"Web","dependsOn":["DB","none"]}`, `there is no group \"none\"`)
	const needs = `"dependsOn":["DB"],"dependsOnSet":"First","needsClones":["mount"],"follows":["DB"]`
	u.want(201, "POST /groups", `{"name":"Web",`+needs+`}`, needs)
	u.want(201, "POST /affinity-rules", `{"name":"near","type":"SameNode","groups":["Web","DB"]}`)
	u.as("reader").want(200, "GET /groups/Web/relations", "", needs, `"neededBy":[]`, `"name":"near"`)
	u.want(200, "GET /groups/DB/relations", "", `"neededBy":[{"group":"Web","relation":"dependsOn"},{"group":"Web","relation":"follows"}]`)
	u.want(200, "GET /groups/Base/relations", "", `"groupSet":"First","neededBy":[{"group":"Web","relation":"dependsOnSet"}],"rules":[]`)
	u.want(200, "GET /groups/mount-N1/relations", "", `"neededBy":[{"group":"Web","relation":"needsClones"}]`)

	u.inert(400, "PATCH /groups/DB", `{"name":"Data","dependsOn":["Web"]}`, "wait for each other")
	u.inert(400, "PATCH /groups/DB", `{"dependsOn":["DB"]}`, "wait for each other")
	u.inert(400, "PATCH /groups/Base", `{"dependsOnSet":"First"}`, "wait for each other")
	u.inert(400, "PATCH /groups/Base", `{"dependsOn":["DB"],"follows":["Web"]}`, "wait for itself")
	u.inert(400, "PATCH /groups/mount-N1", `{"follows":["DB"]}`, "instance of clone")
	u.inert(409, "PATCH /groups/Web", `{"name":"DB","dependsOn":[]}`)

	u.want(200, "GET /groups", "", needs)
	u.guarded("/groups/DB/relations", "PATCH /groups/DB", `{"name":"Data","preferredOwners":["N1"],"dependsOnSet":"","dependsOn":[`+strconv.Quote(awkward)+`]}`,
		`"dependsOn":["a/b [`)
	u.want(200, "GET /groups", "", strings.ReplaceAll(needs, "DB", "Data"))
	const none = `"dependsOn":[],"dependsOnSet":"","needsClones":[],"follows":[]`
	u.guarded("/groups/Web", "PATCH /groups/Web", "{"+none+"}")
	u.want(200, "GET /groups/Web/relations", "", none)
}

func TestGroupSets(t *testing.T) {
	t.Parallel()
	u := withGroups(t, "A", "B", "C")
	u.want(200, "GET /group-sets", "", "[]")
	u.inert(204, "POST /group-sets?dryRun=true", `{"name":"First"}`)
	u.inert(404, "POST /group-sets", `{"name":"First","groups":["A","none"]}`, "none")
	u.want(201, "POST /group-sets", `{"name":"First","groups":["a","c"],"common":{"StartupDelay":77}}`, `"groups":["A","C"]`)
	u.want(200, "GET /group-sets/First/properties", "", `"value":77`)
	u.want(201, "POST /group-sets", `{"name":"Second","groups":["B"],"dependsOn":["first"]}`, `"dependsOn":["First"]`)
	u.want(200, "GET /groups/A/relations", "", `"neededBy":[{"group":"B","relation":"groupSet"}]`)
	u.inert(409, "POST /group-sets", `{"name":"second"}`)
	u.inert(400, "PATCH /group-sets/First", `{"groups":["A"],"dependsOn":["Second"]}`, "wait for each other")
	u.inert(409, "DELETE /group-sets/First", "", "depends on")

	u.want(200, "PATCH /groups/A", `{"dependsOn":["C"]}`)
	u.inert(400, "PATCH /group-sets/Second", `{"groups":["B","C"]}`, "wait for each other")
	u.guarded("/group-sets/First", "PATCH /group-sets/First/properties", `{"common":{"IsGlobal":1}}`)
	u.inert(400, "PATCH /group-sets/First", `{"groups":["A"]}`, "wait for each other") // C would wait for the global set
	u.want(200, "PATCH /group-sets/First/properties", `{"common":{"IsGlobal":0}}`)
	u.guarded("/group-sets/Second", "PATCH /group-sets/Second", `{"groups":["C","c"],"dependsOn":[]}`, `"groups":["C"],"dependsOn":[]`)
	u.want(201, "POST /clones", cloneBody("mount", ""))
	u.want(200, "GET /group-sets", "", `"name":"First","groups":["A"]`, `"clone":"mount"`)
	u.inert(409, "PATCH /group-sets/mount", `{"groups":[]}`, "instances of clone")
	u.inert(409, "PATCH /group-sets/First", `{"groups":["mount-N1"]}`, "instances of clone")
	u.want(200, "PATCH /group-sets/mount", `{"dependsOn":["Second"]}`, `"groups":["mount-N1"]`)
	u.guarded("/group-sets/First", "DELETE /group-sets/First", "")
}
