//go:build system || long

package postgresql

import (
	"testing"

	"clusd/conformance/nodes"
)

// A switchover and a restart through the HTTP API lose no commit.
func TestHTTPAPI(t *testing.T) {
	c := start(t, options{config: nodes.HTTPConfig})
	_, standbys := c.roles()
	call, path, target := c.Members[0].CallHTTP, "/clones/"+name, `"node":"`+standbys[1].Name+`"`
	c.await(func() error { return call("POST "+path+"/switchover?dryRun=true", "{"+target+"}", "") })
	c.check(call("POST "+path+"/whatif", `{"action":"switchover",`+target+"}", `"to":"`+standbys[1].Name+`"`))
	c.check(call("POST "+path+"/switchover?wait=90", "{"+target+"}", target))
	c.verify()

	restart := "POST /postgresql/" + name + "/restart"
	c.await(func() error { return call(restart+"?dryRun=true", "", "") })
	before, err := c.show()
	c.check(err, call(restart+"?wait=120", "", `"status":"done"`))
	after, err := c.show()
	c.check(err)
	for _, i := range before.Instances {
		if !after.Restarted(&i) || i.Promoted && after.InstanceOn(i.Node).Promoted {
			t.Errorf("%s has not restarted, or is still the primary: %+v", i.Node, after.InstanceOn(i.Node).Database)
		}
	}
	c.verify()
}
