package compat

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"testing"

	"clusd/internal/frontend/exit"
	"clusd/opnums/client"
)

// describe returns the parsed steps as text. A step that changes the cluster ends with "!".
func describe(c *command) string {
	parts := []string{c.host + "|" + fullWord(c.noun.word) + "|" + c.object}
	for _, s := range c.steps {
		part := s.option.name()
		if s.value != "" && !s.option.is(takesList) {
			part += ":" + s.value
		}
		for _, name := range slices.Sorted(maps.Keys(s.given)) {
			part += " +" + name + ":" + s.given[name]
		}
		for _, a := range s.assignments {
			part += fmt.Sprintf(" <%s|%s|%s>", a.name, a.value, a.format)
		}
		if s.changes() {
			part += "!"
		}
		parts = append(parts, part)
	}
	return strings.Join(parts, "; ")
}

var parsedLines = map[string]string{
	"":                                                    "||; properties",
	"CLUS1 RES":                                           "CLUS1|resource|; status",
	"/cluster:node node N":                                "node|node|N; status",
	". res D /maint":                                      "|resource|D; maintenancemode",
	"res D /MAINT:Off":                                    "|resource|D; maintenancemode:Off!",
	"res R /wait:5 /off":                                  "|resource|R; offline +wait:5!",
	"group G /off /move:N /on /wait:9":                    "|group|G; offline +wait:9!; moveto:N +wait:9!; online +wait:9!",
	"group G /off /wait /on /wait:9":                      "|group|G; offline +wait:!; online +wait:9!",
	"log /size:8 /gen /span:5":                            "|log|; size:8 <ClusterLogSize|8|>!; generate +span:5",
	"netint /node:N /net:W /stat /prop":                   "|netinterface|; status +network:W +node:N; properties +network:W +node:N",
	"res R /priv:A,B /usedefault /prop":                   "|resource|R; privproperties +usedefault: <A||> <B||>!; properties",
	"/prop A= B=x:y C=1,2:MULTISTR /ver":                  "||; properties <A||> <B|x:y|> <C|1,2|list>!; version",
	"/priv A = /srv/a B =1 C= 2 D = x=y":                  "||; privproperties <A|/srv/a|> <B|1|> <C|2|> <D|x=y|>!",
	"/priv A=x, y ,z:multistring B=x, C=":                 "||; privproperties <A|x,y,z|list> <B|x,|> <C||>!",
	`/priv S= dev \ ann, grant, RC, bob, revoke:security`: `||; privproperties <S|dev\ann,grant,RC,bob,revoke|security>!`,
	"res R /create /group:G /type:T /priv A=1 /adddep:X /adddep:Y /on": "|resource|R; create +group:G +type:T!; " +
		"privproperties <A|1|>!; adddependency:X!; adddependency:Y!; online!",
}

func TestParse(t *testing.T) {
	for line, want := range parsedLines {
		c, err := parse(strings.Fields(line))
		if err != nil {
			t.Errorf("%s: %v", line, err)
		} else if got := describe(c); got != want {
			t.Errorf("%s:\n got %s\nwant %s", line, got, want)
		}
	}
}

// wantRefused checks that a command line is a usage error that needs no connection, and returns
// the message.
func wantRefused(t *testing.T, line string) string {
	t.Helper()
	var errs strings.Builder
	env := Env{SetHost: func(string) {}, Connect: func(context.Context, func(*client.Client) error) error {
		t.Errorf("%s: connected to the cluster", line)
		return nil
	}}
	if Run(t.Context(), env, strings.Fields(line), io.Discard, &errs) == 0 {
		t.Errorf("%s: accepted", line)
	}
	return errs.String()
}

func TestSyntaxErrors(t *testing.T) {
	for line, want := range map[string]string{
		"/cluster: group G /off":              "name of the cluster is empty",
		"CLUS1 grup /rename:X":                `Unexpected argument "grup"`,
		"log NODE1 /level:1":                  `Unexpected argument "NODE1"`,
		"group /delete":                       "requires the name of a group",
		"res /priv A=1":                       "requires the name of a resource",
		"res R /on:NODE1":                     "/online takes no value",
		"res R /create /group:G":              "/create requires /type",
		"res R /off /create /group:G /type:T": "must be the first option",
		"res R /delete /on":                   "must be the last option",
		"res R /on /wait:1 /wait:2":           "given twice",
		"res R /addcheck:A,,B":                "takes keys",
		"group G /setowners:A,":               "takes nodes",
		"group G /prop Priority":              "is not PROPERTY=VALUE",
		"group G /prop A=1 /usedefault":       "takes the names of properties",
		"group G /prop /usedefault":           "takes the names of properties",
		"/quorum /maxlogsize:4":               "needs a value",
		"/priv S=Everyone,grant:security":     "format security takes",
		"/priv S=Everyone,allow,F:security":   "format security takes",
		"/priv S=Everyone,grant,W:security":   "format security takes",
		"/priv S=:security":                   "format security takes",
		strings.Repeat("/ver ", 5000):         "more than 4096 arguments",
	} {
		if got := wantRefused(t, line); !strings.Contains(got, want) {
			t.Errorf("%.80s: got %q, want %q", line, got, want)
		}
	}
}

// sample returns a valid value with its colon, or "" if there can be none.
func sample(v *valueSpec) string {
	if v.what == "" {
		return ""
	}
	return ":1"
}

// mistakes returns wrong ways to write an option or modifier.
func mistakes(word string, v *valueSpec) []string {
	name := "/" + fullWord(word)
	wrong := []string{name + "x" + sample(v), name + ":", name[1:] + sample(v), "-" + name[1:] + sample(v)}
	if v.what == "" || v.valid != nil && v.what != "keys" {
		wrong = append(wrong, name+":x")
	}
	if v.what != "" && !v.optional {
		wrong = append(wrong, name)
	}
	return wrong
}

// A mistake in any option or modifier is refused before the connection, even after a valid option
// that would change the cluster.
func TestMistypedOptionsChangeNothing(t *testing.T) {
	for _, noun := range grammar() {
		target, change := fullWord(noun.word)+" X ", "/prop Description=x /prop A=1 "
		switch noun.word {
		case "":
			target = ". "
		case "log":
			target, change = "log ", "/level:1 "
		}
		for _, o := range noun.options {
			if o.unsupported != "" {
				wantRefused(t, target+change+"/"+o.name())
				continue
			}
			value, rest := sample(&o.value), ""
			if o.is(takesList) {
				value, rest = "", " A=1"
			}
			for _, m := range o.with {
				if m.mandatory {
					rest += " /" + fullWord(m.word) + sample(&m.value)
				}
			}
			right := "/" + o.name() + value + rest
			before := target + change
			if o.is(creates) {
				before = target
			}
			if _, err := parse(strings.Fields(before + right)); err != nil {
				t.Errorf("%s: %v", before+right, err)
			}
			for _, wrong := range mistakes(o.word, &o.value) {
				wantRefused(t, target+wrong+rest)
				wantRefused(t, target+change+wrong+rest)
			}
			wantRefused(t, before+right+" stray")
			wantRefused(t, before+right+" /stray")
			for _, m := range o.with {
				for _, wrong := range mistakes(m.word, &m.value) {
					wantRefused(t, before+right+" "+wrong)
				}
			}
		}
	}
}

// FuzzParse takes a command line with one argument per line.
func FuzzParse(f *testing.F) {
	for line := range parsedLines {
		f.Add(strings.Join(strings.Fields(line), "\n"))
	}
	f.Fuzz(func(t *testing.T, line string) {
		args := strings.Split(line, "\n")
		c, err := parse(args)
		if err != nil {
			if exit.Code(err) != exit.Usage {
				t.Fatalf("not a usage error: %v", err)
			}
			return
		}
		for _, s := range c.steps {
			if !s.changes() {
				continue
			}
			named := slices.ContainsFunc(args, func(arg string) bool {
				word, _, _ := strings.Cut(arg, ":")
				return strings.HasPrefix(word, "/") && abbreviates(word[1:], s.option.word)
			})
			if !named || s.option.change == nil {
				t.Fatalf("/%s changes the cluster, but was not asked for", s.option.name())
			}
			if c.object == "" && c.noun.class != client.Clusters && !s.has("node") {
				t.Fatalf("/%s has no object", s.option.name())
			}
			for _, a := range s.assignments {
				if data, ok := parseBytes(a.value); ok && len(data) != 1+strings.Count(a.value, ",") {
					t.Fatalf("%q gives the bytes %x", a.value, data)
				}
			}
		}
		if _, err = parse(append(args, "/mistyped")); err == nil && !c.help {
			t.Fatal("an unknown option is accepted")
		}
	})
}
