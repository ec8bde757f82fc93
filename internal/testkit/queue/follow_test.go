package main

import (
	"strings"
	"testing"
)

func TestFollow(t *testing.T) {
	const events = `{"Action":"skip","Package":"none"}
{"Action":"output","Package":"quick","Test":"TestGood","Output":"hidden\n"}
{"Action":"pass","Package":"quick","Test":"TestGood"}
{"Action":"skip","Package":"quick","Test":"TestSkipped"}
{"Action":"pass","Package":"quick","Elapsed":1}
{"Action":"output","Package":"slow","Test":"TestBad","Output":"the reason\n"}
{"Action":"fail","Package":"slow","Test":"TestBad"}
{"Action":"fail","Package":"slow","Elapsed":9}
`
	const want = `  2/3 ok    quick 1.0s
FAILED slow TestBad
the reason

The slowest packages:
    9.0s  slow
    1.0s  quick
    0.0s  none
FAILED slow TestBad
1 tests passed, 1 failed, 1 skipped
`
	var out strings.Builder
	if ok, err := follow(strings.NewReader(events), &out, 3); ok || err != nil || out.String() != want {
		t.Errorf("%t, %v:\n%s", ok, err, &out)
	}
}
