package cim

import (
	"errors"
	"reflect"
	"slices"
	"testing"
	"time"
)

func TestParsePath(t *testing.T) {
	for text, want := range map[string]Path{
		`C`:                    {Class: "C"},
		`C=@`:                  {Class: "C", Singleton: true},
		`C="a"`:                {Class: "C", Keys: []Key{{"", "a"}}},
		`C.K='a:b=\'\\\x'`:     {Class: "C", Keys: []Key{{"K", `a:b='\\x`}}},
		`C.A=-1,B=true`:        {Class: "C", Keys: []Key{{"A", int64(-1)}, {"B", true}}},
		`//./root/x:C.K="é"`:   {Server: ".", Namespace: `root\x`, Class: "C", Keys: []Key{{"K", "é"}}},
		`\\fe80::1\root\x:C`:   {Server: "fe80::1", Namespace: `root\x`, Class: "C"},
		`L.R="C.K=\"a\\\"b\""`: {Class: "L", Keys: []Key{{"R", `C.K="a\"b"`}}},
	} {
		if got, err := ParsePath(text); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: got %#v, %v", text, got, err)
		}
	}
	for _, text := range []string{``, `:C`, `C.`, `C.K`, `C.K=`, `C.K="a`, `C.K="a"x`, `C.K=1,k=2`, `C.K=a`, `C="a",B=1`} {
		if p, err := ParsePath(text); err == nil || AsError(err).Status != InvalidPath {
			t.Errorf("%s: got %#v, %v", text, p, err)
		}
	}
}

func FuzzParsePath(f *testing.F) {
	for _, seed := range []string{`\\h\root\x:C.A="a\"\\",B=5`, `C=@`, `C='x'`, `root/x:C.K=TRUE`} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		p, err := ParsePath(text)
		if err != nil || len(p.String()) > MaxPathBytes {
			return
		}
		if again, err := ParsePath(p.String()); err != nil || !reflect.DeepEqual(again, p) {
			t.Errorf("%#v became %s and then %#v, %v", p, p, again, err)
		}
	})
}

func TestConvert(t *testing.T) {
	for _, c := range []struct {
		in   Value
		to   Type
		want Value // nil if the conversion must fail
	}{
		{" 7 ", Uint16, uint16(7)},
		{int64(-128), Sint8, int8(-128)},
		{"TRUE", Boolean, true},
		{"1.5", Real32, float32(1.5)},
		{[]string{"1", "2"}, Uint8 | Array, []byte{1, 2}},
		{"a", String | Array, []string{"a"}},
		{256, Uint8, nil},
		{-1, Uint64, nil},
		{1, String, nil},
		{[]string{"a"}, String, nil},
		{(*Instance)(nil), Object, nil},
	} {
		if got, err := Convert(c.in, c.to); !reflect.DeepEqual(got, c.want) || (err != nil) != (c.want == nil) {
			t.Errorf("%#v to %s: got %#v, %v", c.in, c.to, got, err)
		}
	}
}

func TestDateTime(t *testing.T) {
	got, err := ParseDateTime("20240131133000.000005+090")
	if want := time.Date(2024, 1, 31, 12, 0, 0, 5000, time.UTC); err != nil || !got.Equal(want) {
		t.Errorf("got %v, %v", got, err)
	}
	if text := FormatDateTime(got); text != "20240131120000.000005+000" {
		t.Errorf("got %s", text)
	}
}

func TestInheritance(t *testing.T) {
	key := Qualifiers{Flag("key", ToSubclass)}
	base := NewClass("Base", nil, Qualifiers{Flag("abstract", 0)},
		[]Property{{Name: "Z", Type: String, Qualifiers: key}, {Name: "Name", Type: String}}, []Method{{Name: "M"}})
	c := NewClass("Sub", base, nil, []Property{{Name: "Size", Type: Uint32}, {Name: "NAME", Type: String, Qualifiers: key}}, nil)
	if c.Qualifiers.Has("abstract") || base.Property("Name").IsKey() || c.Method("m").Origin != "Base" {
		t.Errorf("got %+v from %+v", c, base)
	}
	if p := c.Property("name"); p.Origin != "Base" || c.Index("name") != 1 || c.Property("Z").Qualifiers[0].Flavor&Propagated == 0 {
		t.Errorf("got %+v", c.Properties)
	}
	inst := NewInstance(c)
	if err := errors.Join(inst.Set("z", `a"b`), inst.Set("name", "n"), inst.Set("size", "3")); err != nil {
		t.Fatal(err)
	}
	if got := inst.Path().String(); got != `Sub.Name="n",Z="a\"b"` {
		t.Errorf("got the path %s", got)
	}
	part := inst.Project(c.Project([]string{"size", "z"}))
	if !slices.Equal(part.Values, []Value{`a"b`, uint32(3)}) || !part.Path().IsClass() || !part.Class.IsA("base") {
		t.Errorf("got the projection %+v", part)
	}
}

func TestSignature(t *testing.T) {
	m := Method{Returns: Uint32, Parameters: []Parameter{{Name: "A", Type: String, In: true}, {Name: "B", Type: String, In: true, Out: true}}}
	out := m.Output()
	if len(m.Input().Properties) != 2 || out.Property("B").Qualifiers.Get("ID") != int32(1) || out.Index(ReturnValue) != 1 {
		t.Errorf("got %+v and %+v", m.Input(), out)
	}
	if none := new(Method); none.Input() != nil || none.Output() != nil {
		t.Error("a method without parameters has a signature")
	}
}

func TestHRESULT(t *testing.T) {
	for want, e := range map[uint32]*Error{
		0x80041001: AsError(errors.New("x")), 0x8007138f: {Win32: 5007}, 0x80041002: {Status: NotFound, Win32: 5007},
	} {
		if got := e.HRESULT(); got != want {
			t.Errorf("%+v: got %#x, want %#x", e, got, want)
		}
	}
}
