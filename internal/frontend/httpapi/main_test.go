package httpapi

import (
	"flag"
	"fmt"
	"os"
	"sync"
	"testing"

	"clusd/internal/testkit/testnode"
)

// succeeded has the names of the operations that have succeeded in any test.
var succeeded sync.Map

// TestMain fails a run of all tests in which some operation has never succeeded.
func TestMain(m *testing.M) {
	testnode.OverlapWaits()
	code := m.Run()
	for _, name := range []string{"test.run", "test.skip", "test.list", "test.fuzz"} {
		if code != 0 || flag.Lookup(name).Value.String() != "" {
			os.Exit(code)
		}
	}
	for _, r := range new(Server).routes() {
		if _, ok := succeeded.Load(r.name); !ok {
			fmt.Println("FAIL: no test uses the operation", r.name)
			code = 1
		}
	}
	os.Exit(code)
}
