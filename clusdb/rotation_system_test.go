//go:build system || long

package clusdb

import (
	"fmt"
	"runtime"
	"slices"
	"sync/atomic"
	"testing"
	"time"
)

// One node, or all, stop at each point at which a rotation has written something.
func TestRotationSurvivesCrashes(t *testing.T) {
	const points = 3*5 + int32(stepWitness) // five writes on each node, and the end of each step
	for name, all := range map[string]bool{"one": false, "all": true} {
		t.Run(name, func(t *testing.T) {
			keyBubble(t, func(c *keyCluster) {
				for at := range points {
					var passed atomic.Int32
					crashed, dbs := make(chan []int, 1), c.dbs
					c.hook.Store(new(func(i int, point string) {
						if !slices.Contains([]string{"after key ring written", "after credentials written", "before rotation step ends"}, point) {
							return
						}
						if time.Sleep(time.Millisecond); passed.Add(1) != at+1 { // begin returns first
							return
						}
						victims := []int{i}
						if all {
							victims = []int{0, 1, 2}
						}
						for _, v := range victims {
							dbs[v].stop(nil)
						}
						crashed <- victims
						runtime.Goexit()
					}))
					old := c.begin()
					c.until(fmt.Sprint("point ", at), func() bool { return len(crashed) > 0 })
					victims := <-crashed
					c.halt(victims...)
					time.Sleep(2 * time.Second)
					c.start(victims...)
					c.finish(old)
				}
			})
		})
	}
}
