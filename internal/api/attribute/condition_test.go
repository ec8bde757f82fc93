package attribute

import (
	"slices"
	"testing"
)

func TestConditionsCompareAsInPacemaker(t *testing.T) {
	node := map[string]string{"site": "Berlin", "ping": "10", "load": "1.5", "memory": "16G", "empty": ""}
	for text, want := range map[string]bool{
		"site": true, "!site": false, "rack": false, "!rack": true, "empty": true,
		"SITE = berlin": true, "site!=berlin": false, "site=New York": false, "ping=010": false,
		"rack!=a": true, "rack=a": false, "rack<1": false, "rack<=1": false, "rack>1": false, "rack>=1": false,
		"ping>9": true, "ping>=10": true, "ping<10": false, "ping<=10": true, "ping>-1": true, "ping>9.5": true,
		"load>1": true, "load<10": true, "memory>9": true, "site>Aachen": true, "site<9": false, "empty>0": false,
		"rack or ping>0": true, "!ping or ping<=0": false,
	} {
		c, err := Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		if got := c.Holds(func(name string) (string, bool) { v, ok := node[name]; return v, ok }); got != want {
			t.Errorf("%q: got %v, want %v", text, got, want)
		}
	}
}

func TestInvalidConditions(t *testing.T) {
	for _, text := range []string{
		"", " ", "!", "=a", "a=", "a==b", "a=>1", "a!b", "!a=b", "a b", "a or ", "a=1 or", "a=1 and b", "a=1 OR b", "a=1,b=2", "#kind=remote", "a\n",
	} {
		if c, err := Parse(text); err == nil {
			t.Errorf("%q was read as %v", text, c)
		}
	}
}

func FuzzParse(f *testing.F) {
	for _, text := range []string{"site=a or !rack", "ping >= 1.5e3", "#uname!=New York", "or or or"} {
		f.Add(text, "1")
	}
	f.Fuzz(func(t *testing.T, text, value string) {
		c, err := Parse(text)
		if err != nil || len(c.String()) > maxConditionBytes {
			return
		}
		c.Holds(func(string) (string, bool) { return value, true })
		if again, againErr := Parse(c.String()); againErr != nil || !slices.Equal(again, c) {
			t.Errorf("%q is written as %q, which is read as %v, %v", text, c, again, againErr)
		}
	})
}
