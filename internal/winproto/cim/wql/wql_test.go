package wql

import (
	"math/rand/v2"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"clusd/internal/winproto/cim"
)

func sample() embedded {
	inner := cim.NewClass("Inner", nil, nil, []cim.Property{{Name: "VmID", Type: cim.String, Default: "abc"}}, nil)
	return embedded{cim.NewInstance(cim.NewClass("C", cim.NewClass("Base", nil, nil, nil, nil), nil, []cim.Property{
		{Name: "Name", Type: cim.String, Default: `Grün's 100% a\b`, Qualifiers: cim.Qualifiers{cim.Flag("key", 0)}},
		{Name: "State", Type: cim.Uint32, Default: uint32(10)},
		{Name: "Hour", Type: cim.Sint32, Default: int32(-1)},
		{Name: "Big", Type: cim.Uint64, Default: uint64(1<<64 - 1)},
		{Name: "Core", Type: cim.Boolean, Default: true},
		{Name: "Empty", Type: cim.String},
		{Name: "List", Type: cim.String | cim.Array, Default: []string{"a"}},
		{Name: "At", Type: cim.DateTime, Default: "20240131120000.000000+000"},
		{Name: "Ref", Type: cim.Reference, Default: `N.A="1",B="2"`},
		{Name: "Private", Type: cim.Object, Default: cim.NewInstance(inner)},
	}, nil))}
}

func plan(query string) (*Plan, error) {
	s, err := Parse(query)
	if selection, ok := s.(*Select); ok {
		return selection.Bind(sample().Class())
	}
	return nil, err
}

func mustPlan(t *testing.T, query string) *Plan {
	t.Helper()
	p, err := plan(query)
	if err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	return p
}

func TestWhere(t *testing.T) {
	for want, conditions := range map[bool][]string{
		true: {
			`name = 'GRÜN\'S 100% A\\B'`, `Name = "Grün's 100% a\b"`, `Name > 'g'`,
			`State > 9`, `9 < State`, `10 <= State`, `State = '10'`, `State = 0xA`, `State < 10.5`, `State != 3`, `Hour = -1`,
			`Big > 18446744073709551614`, `Core = TRUE`, `Core = 1`, `Core <> 'false'`,
			`Empty IS NULL`, `Empty = NULL`, `Empty <> 'a'`, `List IS NOT NULL`, `Private.Missing IS NULL`,
			`At = '20240131130000.000000+060'`, `Ref = '\\\\h\\root:n.b="2",a="1"'`,
			`Private.vmid = 'ABC'`, `Private ISA 'Inner'`, `Private.__CLASS = 'Inner'`, `__THIS ISA 'Base'`,
			`__CLASS = 'c'`, `__SUPERCLASS = 'Base'`, `__DYNASTY = 'Base'`, `__GENUS = 2`, `__RELPATH LIKE 'C.Name=%'`,
			`Name LIKE 'gr_n%[%]%'`, `Name LIKE '[a-h][^a=c]%'`, `Name NOT LIKE 'x%'`, `State LIKE '1_'`,
			`State = 10 OR State = 1 AND State = 2`, `NOT State = 1 AND ((Core = TRUE))`,
		},
		false: {
			`Name = 'Grün'`, `State < 9`, `11 <= State`, `State <> 10`, `Big = 18446744073709551614`, `Core = FALSE`,
			`Empty = ''`, `Empty < 'a'`, `Empty LIKE '%'`, `Name IS NULL`, `Private.VmID.X = 'abc'`, `Private ISA 'C'`,
			`Name LIKE 'rün%'`, `(State = 10 OR State = 1) AND State = 2`, `NOT (State = 1 OR Core = TRUE)`,
		},
	} {
		for _, where := range conditions {
			if mustPlan(t, "select * from C where "+where).Matches(sample()) != want {
				t.Errorf("%s: want %v", where, want)
			}
		}
	}
}

func TestPropertiesCompareInEventQueries(t *testing.T) {
	for where, want := range map[string]bool{
		"State > Hour": true, "State <= Hour": false, "Name = Name": true, "Name != Private.VmID": true, "Core = TRUE": true,
		"Empty = Private.Missing": true, "Empty <> Name": true, "Name <> Empty": true, "Name > Empty": false,
		"List = List": true, "List <> Name": true, "Private <> Private": false,
	} {
		if mustPlan(t, "SELECT * FROM C WITHIN 0.5 WHERE "+where).Matches(sample()) != want {
			t.Errorf("%s: want %v", where, want)
		}
	}
}

func TestRefusedQueries(t *testing.T) {
	const where = "SELECT * FROM C WHERE "
	for want, queries := range map[cim.Status][]string{ //nolint:exhaustive // only the cases under test
		cim.InvalidQuery: {
			"", "DELETE FROM C", "SELECT FROM C", "SELECT Nope FROM C", "SELECT * FROM C;", where, where + "Nope = 1",
			where + "Name = 'hunter2", where + "Name = hunter2", where + "State = 'hunter2'", where + "State = 1x", where + "List = 'a'",
			where + "Name.X = 1", where + "Name LIKE '['", where + "Name ISA 'C'", where + "(State = 1", where + "At > 'now'",
			where + strings.Repeat("(", 100) + "State = 1" + strings.Repeat(")", 100), where + strings.Repeat("NOT ", 5000),
			where + "Name LIKE '" + strings.Repeat("_", maxLikeChars+1) + "'", where + "State = 1" + strings.Repeat(" ", MaxBytes),
			"SELECT * FROM C WITHIN 0", "SELECT * FROM C WITHIN x", "SELECT * FROM C WITHIN 1 WHERE Name = Nope",
			`ASSOCIATORS OF {C.Name="}`, `REFERENCES OF {C=@} WHERE AssocClass = X`,
		},
		cim.InvalidPath:  {"ASSOCIATORS OF {}"},
		cim.NotSupported: {"SELECT * FROM C WITHIN 2 GROUP WITHIN 5", "ASSOCIATORS OF {C=@} WHERE SchemaOnly"},
	} {
		for _, query := range queries {
			if _, err := plan(query); err == nil || cim.AsError(err).Status != want || strings.Contains(err.Error(), "hunter2") {
				t.Errorf("%.80s: got %v, want %s", query, err, want)
			}
		}
	}
}

func TestColumns(t *testing.T) {
	for list, want := range map[string][]string{
		"*": nil, "state, *": nil, "__CLASS": {}, "state, __PATH, name, Private.VmID": {"State", "Name", "Private"},
	} {
		if got := mustPlan(t, "SELECT "+list+" FROM C").Columns; !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %#v", list, got)
		}
	}
}

func TestCandidates(t *testing.T) {
	for where, want := range map[string][]string{
		"State = 1 AND (Name = 'a' OR 'b' = name OR Name = 'A')": {"a", "b"},
		"Name = 'a' OR State = 1":                                nil,
		"NOT Name = 'a'":                                         nil,
		"Name >= 'a' AND Name IS NULL":                           nil,
	} {
		if got, ok := mustPlan(t, "SELECT * FROM C WHERE "+where).Candidates("Name"); !slices.Equal(got, want) || ok != (want != nil) {
			t.Errorf("%s: got %q, %v", where, got, ok)
		}
	}
}

func TestAssociation(t *testing.T) {
	path := cim.Path{Class: "D", Keys: []cim.Key{{Name: "Id", Value: "{1}"}}}
	for query, want := range map[string]*Association{
		`associators of {D.Id="{1}"} where AssocClass=A ResultClass = R Role=x ResultRole=y KeysOnly`: {
			Path: path, Filter: cim.AssociationFilter{AssocClass: "A", ResultClass: "R", Role: "x", ResultRole: "y"},
		},
		`REFERENCES OF { D.Id='{1}' } WHERE ResultClass = A`: {References: true, Path: path, Filter: cim.AssociationFilter{AssocClass: "A"}},
	} {
		if got, err := Parse(query); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %+v, %v", query, got, err)
		}
	}
}

func TestLikeAgreesWithRegexp(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	parts := [][2]string{{"a", "a"}, {"B", "b"}, {"%", ".*"}, {"_", "."}, {"[^a]", "[^a]"}, {"[b-c]", "[b-c]"}}
	for range 3000 {
		var source, expression, subject string
		for range r.IntN(6) {
			part := parts[r.IntN(len(parts))]
			source, expression = source+part[0], expression+part[1]
		}
		for range r.IntN(7) {
			subject += string("aAbc"[r.IntN(4)])
		}
		p, err := compileLike(source)
		if want := regexp.MustCompile("(?i)^" + expression + "$").MatchString(subject); err != nil || p.matches(subject) != want {
			t.Fatalf("%q LIKE %q: want %v, error %v", subject, source, want, err)
		}
	}
}

func checkSchemaQuery(t *testing.T, query string, class *cim.Class) {
	t.Helper()
	statement, _ := Parse(query)
	if s, ok := statement.(*Select); ok && s.IsSchema() {
		if found, err := s.SelectClasses("N", "root", []*cim.Class{class}); (err == nil) != (found != nil) {
			t.Errorf("got the classes %v and the error %v", found, err)
		}
	}
}

func checkEventQuery(t *testing.T, query string, target *cim.Instance) {
	t.Helper()
	statement, _ := Parse(query)
	s, ok := statement.(*Select)
	if !ok {
		return
	}
	if s.Within < 0 {
		t.Errorf("the interval is %v", s.Within)
	}
	class := cim.NewClass("E", nil, nil, []cim.Property{
		{Name: cim.TargetInstance, Type: cim.Object, Default: target}, {Name: cim.PreviousInstance, Type: cim.Object, Default: target},
	}, nil)
	p, err := s.Bind(class)
	if err != nil || p.CheckTargets([]*cim.Class{target.Class}) != nil || !p.MatchesEvent(cim.NewInstance(class)) {
		return
	}
	if names, limited := p.TargetClasses(); limited && !slices.ContainsFunc(names, target.Class.IsA) {
		t.Errorf("the event matches, but its instance is none of %q", names)
	}
}

func FuzzParse(f *testing.F) {
	f.Add(`SELECT Name, __PATH FROM C WHERE NOT (State >= 0x1 OR Name LIKE '[^a-c]%\'') AND Private.VmID IS NOT NULL`)
	f.Add(`select * from C where Name = "grün's 100% a\b" or Ref = 'N.A="1"' and __this isa Base`)
	f.Add(`ASSOCIATORS OF {C.Name="a"} WHERE ResultClass = D`)
	f.Add(`SELECT * FROM meta_class WHERE __THIS ISA 'Base' AND __SUPERCLASS IS NOT NULL OR __PATH LIKE '%:C'`)
	f.Add(`SELECT * FROM E WITHIN 2.5 WHERE TargetInstance ISA 'C' AND TargetInstance.State >= PreviousInstance.Hour`)
	f.Add(`SELECT * FROM E WITHIN 1e99 WHERE TargetInstance.__CLASS = 'C' OR TargetInstance ISA Base`)
	object := sample()
	f.Fuzz(func(t *testing.T, query string) {
		checkSchemaQuery(t, query, object.Class())
		checkEventQuery(t, query, object.Instance)
		p, err := plan(query)
		if err != nil && cim.AsError(err).Status == cim.Failed {
			t.Errorf("the error has no status: %v", err)
		}
		if p == nil || !p.Matches(object) {
			return
		}
		isName := func(s string) bool { return fold(s) == fold(object.Get("Name").(string)) }
		if names, limited := p.Candidates("Name"); limited && !slices.ContainsFunc(names, isName) {
			t.Errorf("the object matches, but is not among the candidates %q", names)
		}
	})
}
