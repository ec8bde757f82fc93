package wql

import (
	"slices"
	"strings"

	"clusd/internal/winproto/cim"
)

const metaClass = "meta_class"

// IsSchema reports whether the statement asks for classes and not for instances.
func (s *Select) IsSchema() bool { return strings.EqualFold(s.Class, metaClass) }

// SelectClasses returns the classes of a namespace that a schema query matches. The result is not
// nil. Its condition can name only system properties. Call it only once.
func (s *Select) SelectClasses(server, namespace string, classes []*cim.Class) ([]*cim.Class, error) {
	if s.columns != nil {
		return nil, cim.Errorf(cim.InvalidQuery, "a query of %s must select *", metaClass)
	}
	plan, err := s.Bind(cim.NewClass(metaClass, nil, nil, nil, nil))
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(append([]*cim.Class{}, classes...), func(c *cim.Class) bool {
		return !plan.Matches(classObject{c, cim.Path{Server: server, Namespace: namespace, Class: c.Name}})
	}), nil
}

// classObject adapts a class to Object.
type classObject struct {
	class *cim.Class
	path  cim.Path
}

func (o classObject) Class() *cim.Class { return o.class }
func (o classObject) Path() cim.Path    { return o.path }

func (classObject) Get(property string) cim.Value {
	if strings.EqualFold(property, "__GENUS") {
		return int32(1) // a class
	}
	return nil
}
