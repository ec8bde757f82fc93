package address

import (
	"slices"
	"strings"
	"testing"

	"clusd/resmon/types"
)

func TestParseProxies(t *testing.T) {
	got, err := parseProxies(" 00-00-5E-00-53-01,0000.5e00.5302\r\nAny")
	if want := (proxies{"00:00:5e:00:53:01", "00:00:5e:00:53:02", anyProxy}); err != nil || !slices.Equal(got, want) {
		t.Errorf("%q, %v", got, err)
	}
	for _, text := range []string{"1", "192.0.2.1", "00:00:5e:00:53:01:02:03"} {
		if err = checkIPv4(types.Properties{"IgnoreARPFrom": text}); err == nil || !strings.Contains(err.Error(), "IgnoreARPFrom") {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func FuzzParseProxies(f *testing.F) {
	f.Add("00-00-5E-00-53-01, any")
	f.Fuzz(func(t *testing.T, text string) {
		list, _ := parseProxies(text)
		if again, err := parseProxies(strings.Join(list, ",")); err != nil || !slices.Equal(again, list) {
			t.Errorf("%q becomes %q, %v", list, again, err)
		}
	})
}
