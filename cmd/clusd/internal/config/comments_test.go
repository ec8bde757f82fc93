package config

import (
	"strings"
	"testing"
)

func TestLatin1Comments(t *testing.T) {
	const node = "node: {name: NODE1, address: 127.0.0.1}\n"
	c, err := Parse("x.yaml", []byte("# B\xfcro\n"+node+"dir: \"/srv/a #b\" # gr\xf6\xdfer\r\n"))
	if err != nil || c.Dir != "/srv/a #b" {
		t.Errorf("comments in Latin-1: %+v, %v", c, err)
	}
	for _, value := range []string{"/srv/b\xfcro", "/srv/a#\xfc", "\"/srv/a #\xfc\""} {
		_, err = Parse("x.yaml", []byte("# B\xfcro\n"+node+"dir: "+value+"\n"))
		if err == nil || !strings.Contains(err.Error(), "x.yaml:3: unsupported encoding") {
			t.Errorf("the value %q: %v", value, err)
		}
	}
}
