package wire

import (
	"reflect"
	"strings"

	"clusd/msrpc/ndr"

	"pgregory.net/rapid"
)

// fieldTag holds the parts of an ndr tag that the tests use.
type fieldTag struct {
	size, length string
	unique, skip bool
	version      uint16
}

func tagOf(f reflect.StructField) fieldTag {
	var g fieldTag
	for item := range strings.SplitSeq(f.Tag.Get("ndr"), ",") {
		key, arg, _ := strings.Cut(item, "=")
		switch key {
		case "size":
			g.size = arg
		case "len":
			g.length = arg
		case "unique":
			g.unique = true
		case "-":
			g.skip = true
		case "v2":
			g.version = 2
		case "v3":
			g.version = 3
		}
	}
	return g
}

func (g fieldTag) absent(version uint16) bool { return g.version != 0 && g.version != version }

// limits are the largest values of fields by name.
var limits = map[string]uint64{
	"OutBufferSize": 0x7fffffff, // [range] of opnums 173 and 174
	"StatusesSize":  64 * 1024,  // [range] of opnum 108

	// go-msrpc's types for these fields hold no larger values.
	"Drain": 1, "Force": 1, "SetAttempted": 1, "TargetedAtObject": 1, "UseDomains": 1, "WatchSubTree": 1,
	"Reserved": 0,
}

// drawer fills structs with random values that are valid: sizes fit, NULL has size 0.
type drawer struct {
	t       *rapid.T
	version uint16
	text    *rapid.Generator[string]
}

// newValue returns a pointer to a filled struct of the type of prototype.
func (d drawer) newValue(prototype any) any {
	v := reflect.New(reflect.TypeOf(prototype))
	d.structure(v.Elem())
	return v.Interface()
}

func (d drawer) structure(v reflect.Value) {
	for i := range v.NumField() {
		f := v.Type().Field(i)
		if g := tagOf(f); !g.absent(d.version) {
			d.value(v.Field(i), f.Name, g.unique)
		}
	}
	for i := range v.NumField() {
		g, s := tagOf(v.Type().Field(i)), v.Field(i)
		if g.size == "" || g.absent(d.version) {
			continue
		}
		size := uint64(s.Len())
		if g.length != "" {
			v.FieldByName(g.length).SetUint(size)
			if !g.unique || !s.IsNil() {
				size += rapid.Uint64Range(0, 9).Draw(d.t, g.size)
			}
		}
		v.FieldByName(g.size).SetUint(size)
	}
}

func (d drawer) value(v reflect.Value, name string, unique bool) {
	switch k := v.Kind(); {
	case v.CanUint():
		v.SetUint(rapid.Uint64Range(0, largest(v, name)).Draw(d.t, name))
	case v.CanInt():
		v.SetInt(int64(rapid.Int32().Draw(d.t, name)))
	case k == reflect.String:
		v.SetString(d.text.Draw(d.t, name))
	case k == reflect.Struct:
		d.structure(v)
	case k == reflect.Array:
		reflect.Copy(v, reflect.ValueOf(rapid.SliceOfN(rapid.Byte(), v.Len(), v.Len()).Draw(d.t, name)))
	case k == reflect.Pointer:
		if rapid.Bool().Draw(d.t, name) {
			v.Set(reflect.New(v.Type().Elem()))
			d.structure(v.Elem())
		}
	case k == reflect.Slice:
		if unique && rapid.Bool().Draw(d.t, name+" is NULL") {
			return
		}
		d.slice(v, name)
		if !unique && v.Len() == 0 {
			v.SetZero() // as decoding returns it
		}
	}
}

func (d drawer) slice(v reflect.Value, name string) {
	switch v.Interface().(type) {
	case []byte:
		v.SetBytes(rapid.SliceOfN(rapid.Byte(), 0, 20).Draw(d.t, name))
	case []uint16: // go-msrpc only supports it as a MULTI_SZ
		var units []uint16
		for _, s := range rapid.SliceOfN(rapid.StringMatching(`[a-z0-9]{1,5}`), 0, 3).Draw(d.t, name) {
			for _, r := range s {
				units = append(units, uint16(r))
			}
			units = append(units, 0)
		}
		v.Set(reflect.ValueOf(append(units, 0)))
	default:
		n := rapid.IntRange(0, 4).Draw(d.t, name)
		v.Set(reflect.MakeSlice(v.Type(), n, n))
		for i := range n {
			d.value(v.Index(i), name, true)
		}
	}
}

// largest is the largest value to draw for an unsigned field.
func largest(v reflect.Value, name string) uint64 {
	switch limit, ok := limits[name]; {
	case ok:
		return limit
	case v.Type() == reflect.TypeFor[ndr.Enum]():
		return 0x7fff
	case v.Type() == reflect.TypeFor[ndr.Uptr]():
		return 0xffffffff
	}
	return 1<<v.Type().Bits() - 1
}
