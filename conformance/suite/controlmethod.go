package suite

import (
	"reflect"

	"clusd/opnums/wire"
)

// controlMethodCases returns the cases common to all methods that send control codes, either to an
// object or to an object on a given node.
func controlMethodCases() []Case {
	var list []Case
	for _, m := range []struct {
		in     any
		object string
	}{
		{wire.ResourceControlIn{}, "resource"},
		{wire.NodeResourceControlIn{}, "resource"},
		{wire.ResourceTypeControlIn{}, "resourcetype"},
		{wire.NodeResourceTypeControlIn{}, "resourcetype"},
		{wire.GroupControlIn{}, "group"},
		{wire.NodeGroupControlIn{}, "group"},
		{wire.NodeControlIn{}, "node"},
		{wire.NodeNodeControlIn{}, "node"},
		{wire.NetworkControlIn{}, "network"},
		{wire.NodeNetworkControlIn{}, "network"},
		{wire.NetInterfaceControlIn{}, "netinterface"},
		{wire.NodeNetInterfaceControlIn{}, "netinterface"},
		{wire.ClusterControlIn{}, "cluster"},
		{wire.NodeClusterControlIn{}, "cluster"},
		{wire.GroupSetControlIn{}, "groupset"},
		{wire.NodeGroupSetControlIn{}, "groupset"},
	} {
		method := methods[reflect.TypeOf(m.in)]
		ask := func(function uint32, in []byte, room uint32) func(t *T) any {
			return func(t *T) any { return controlRequest(t, method, m.object, function, in, room) }
		}
		good := about(method, "common properties")
		good.both = true
		request := ask(getCommon, nil, 1<<16)
		good.Run = func(t *T) {
			out, err := t.call(request(t))
			if err != nil {
				t.Fatalf("%s, want success", outcome(err))
			}
			if err := checkShape("properties", reflect.ValueOf(out).Elem().FieldByName("OutBuffer").Bytes()); err != nil {
				t.Errorf("answer: %v", err)
			}
		}
		list = append(list, good)
		for _, bad := range []struct {
			code     Status
			name     string
			function uint32
			in       []byte
			room     uint32
		}{
			{1, "unknown code", 0x3ffc, nil, 0},
			{13, "half a list", setCommon, []byte{1, 0}, 0},
			{87, "a property that there is not", setCommon, number("No such", 1), 0},
			{234, "a buffer that is too small", getCommon, nil, 1},
		} {
			c := about(method, bad.name)
			c.codes = []Status{bad.code}
			request := ask(bad.function, bad.in, bad.room)
			c.Run = func(t *T) { t.wants("", request(t), bad.code) }
			list = append(list, c)
		}
	}
	return list
}

// controlRequest builds the request of a control method. If the request has a node field, it is set
// to the node under test.
func controlRequest(t *T, m *wire.Method, object string, function uint32, in []byte, room uint32) any {
	request := reflect.New(reflect.TypeOf(m.In))
	v := request.Elem()
	on := t.sample(object)
	if name, ok := on.(string); ok {
		v.FieldByName("TypeName").SetString(name)
		on = t.cluster()
		function |= objectOf(name) << 24
	} else {
		function |= objectOf(on) << 24
	}
	v.Field(0).Set(reflect.ValueOf(on))
	for _, name := range []string{"Node", "HostNode"} {
		if f := v.FieldByName(name); f.IsValid() {
			f.Set(reflect.ValueOf(t.here()))
		}
	}
	v.FieldByName("ControlCode").SetUint(uint64(function))
	v.FieldByName("InBuffer").SetBytes(in)
	v.FieldByName("InBufferSize").SetUint(uint64(len(in)))
	v.FieldByName("OutBufferSize").SetUint(uint64(room))
	return request.Interface()
}
