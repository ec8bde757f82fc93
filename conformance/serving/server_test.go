//go:build system || long

package serving

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"clusd/conformance/nodes"
)

// serveArgument makes the test program the web server. The next argument is the directory of defects.
const serveArgument = "serve-as-the-application"

const port = "8080"

func TestMain(m *testing.M) {
	if len(os.Args) == 3 && os.Args[1] == serveArgument {
		fmt.Fprintln(os.Stderr, serve(os.Args[2]))
		os.Exit(1)
	}
	os.Exit(nodes.Main(m))
}

// defect is what is wrong with the server on one node. A file says so, which is named after its address.
type defect string

const (
	sound       defect = ""
	unavailable defect = "unavailable" // it answers with the status 503
	exits       defect = "exits"       // it exits at its start
	slowStart   defect = "slow-start"  // it listens only after slowTime
	slowAnswers defect = "slow-answers"
)

const (
	slowTime   = 2 * time.Second
	answerTime = time.Second // of slowAnswers
)

// serve answers each request with the address of its node.
func serve(dir string) error {
	adapter, err := net.InterfaceByName("eth0")
	if err != nil {
		return err
	}
	addresses, err := adapter.Addrs()
	if err != nil {
		return err
	}
	self, _, _ := strings.Cut(addresses[0].String(), "/")
	present := func() defect {
		text, _ := os.ReadFile(filepath.Join(dir, self)) // a sound node has no file
		return defect(text)
	}
	if present() == exits {
		return fmt.Errorf("the configuration of %s is wrong", self)
	}
	if present() == slowStart {
		time.Sleep(slowTime)
	}
	server := &http.Server{Addr: ":" + port, ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if present() == slowAnswers {
			time.Sleep(answerTime)
		}
		if present() == unavailable {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		fmt.Fprint(w, self)
	})}
	return server.ListenAndServe()
}
