package wmi

import (
	"slices"
	"strings"

	"clusd/internal/winproto/cim"
	"clusd/internal/winproto/dcom"
	"clusd/internal/winproto/wmio"
)

// beginEnumeration is begin for the methods whose cost grows with the namespace.
func (s *services) beginEnumeration(c *dcom.Call, method string, f, allowed flags) (cim.Namespace, error) {
	if err := c.TakeTurn(); err != nil {
		return nil, err
	}
	return s.begin(c, method, f, allowed|forwardOnly)
}

func (s *services) createClassEnum(c *dcom.Call, in *enumIn, out *pointerOut) error {
	ns, err := s.beginEnumeration(c, "CreateClassEnum", in.Flags, shallow)
	if err != nil {
		return err
	}
	classes, err := ns.Classes(c.Context(), in.Class.String(), !in.Flags.has(shallow))
	if err == nil {
		out.Pointer, err = enumerate(c, in.Flags, classes, newConverter(ns).classObject)
	}
	return err
}

func (s *services) createInstanceEnum(c *dcom.Call, in *enumIn, out *pointerOut) error {
	ns, err := s.beginEnumeration(c, "CreateInstanceEnum", in.Flags, shallow|directRead)
	if err != nil {
		return err
	}
	if in.Class.String() == "" {
		return status(cim.InvalidParameter)
	}
	instances, err := ns.Instances(c.Context(), in.Class.String(), !in.Flags.has(shallow|directRead))
	if err == nil {
		out.Pointer, err = enumerate(c, in.Flags, instances, newConverter(ns).instanceObject)
	}
	return err
}

// beginQuery is beginEnumeration, and also checks the language of a query.
func (s *services) beginQuery(c *dcom.Call, method string, in *queryIn, allowed flags) (cim.Namespace, error) {
	ns, err := s.beginEnumeration(c, method, in.Flags, allowed)
	if language := in.Language.String(); err == nil && !strings.EqualFold(language, "WQL") {
		s.server.refused(c, "IWbemServices."+method+" in the language "+language)
		return nil, status(cim.InvalidQueryLanguage)
	}
	return ns, err
}

func (s *services) execQuery(c *dcom.Call, in *queryIn, out *pointerOut) error {
	ns, err := s.beginQuery(c, "ExecQuery", in, shallow|prototype|ensureLocatable|directRead)
	if err != nil {
		return err
	}
	result, err := ns.Query(c.Context(), in.Query.String())
	if err == nil && in.Flags.has(ensureLocatable) {
		result, err = withKeys(c, ns, in.Query.String(), result)
	}
	if err != nil {
		return err
	}
	convert := newConverter(ns)
	if in.Flags.has(prototype) {
		if result.Class == nil {
			return status(cim.InvalidQuery)
		}
		out.Pointer, err = enumerate(c, in.Flags, []*cim.Result{result}, convert.prototypeObject)
		return err
	}
	if result.Classes != nil {
		out.Pointer, err = enumerate(c, in.Flags, result.Classes, convert.classObject)
		return err
	}
	instances := result.Instances
	if in.Flags.has(directRead) && result.Class != nil {
		instances = slices.DeleteFunc(slices.Clone(instances), func(inst *cim.Instance) bool {
			return inst.Class.Name != result.Class.Name
		})
	}
	out.Pointer, err = enumerate(c, in.Flags, instances, convert.instanceObject)
	return err
}

// withKeys repeats a query with the keys among its columns, if its result lacks them. Clients need
// the keys to build the path of an instance.
func withKeys(c *dcom.Call, ns cim.Namespace, query string, result *cim.Result) (*cim.Result, error) {
	if result.Columns == nil || len(result.Class.Keys()) > 0 {
		return result, nil
	}
	class, err := ns.Class(c.Context(), result.Class.Name)
	if err != nil || len(class.Keys()) == 0 {
		return result, err
	}
	columns := strings.TrimSpace(query)[len("SELECT"):] // only a SELECT has columns
	return ns.Query(c.Context(), "SELECT "+strings.Join(keyNames(class), ",")+","+columns)
}

// enumerate encodes the results of an operation and exports an enumerator of them.
func enumerate[T any](c *dcom.Call, f flags, results []T, convert func(T) *wmio.Object) (*dcom.InterfacePointer, error) {
	const rowOverhead = 64 // an Encoded
	e := &enumerator{rows: make([]wmio.Encoded, len(results)), forwardOnly: f.has(forwardOnly)}
	var encoder wmio.Encoder
	for i, result := range results {
		var err error
		if e.rows[i], err = encoder.Encode(convert(result)); err != nil {
			return nil, err
		}
		e.size += int64(rowOverhead + e.rows[i].OwnSize())
	}
	e.size += int64(encoder.ClassSize())
	return e.export(c)
}
