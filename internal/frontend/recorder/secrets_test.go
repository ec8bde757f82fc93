package recorder

import (
	"context"
	"encoding/base64"
	"encoding/hex"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"clusd/clusdb/registry"
	"clusd/internal/api/recording"
	"clusd/internal/winproto/cim"
	"clusd/internal/winproto/wsman"
	"clusd/msrpc"
	"clusd/msrpc/ndr"
	"clusd/opnums"
	"clusd/opnums/proplist"
	"clusd/opnums/wire"
)

const canary = "CanaryCanary"

// leaks reports whether text has the canary in any encoding that the recorder could produce.
func leaks(text string) bool {
	half := canary[:len(canary)/2]
	wide := registry.EncodeSZ(half)[:2*len(half)]
	forms := []string{
		half, hex.EncodeToString([]byte(half)), hex.EncodeToString(wide[:len(wide)-1]),
		base64.StdEncoding.EncodeToString([]byte(half)), base64.StdEncoding.EncodeToString(wide), "67,97,110,97", "67,0,97,0",
	}
	return slices.ContainsFunc(forms, func(form string) bool { return strings.Contains(text, form) })
}

// secretBuffers returns the canary in each format in which a client may send or get it.
func secretBuffers() map[string][]byte {
	text := registry.EncodeSZ(canary)
	list := func(name string, syntax proplist.Syntax, data []byte) []byte {
		return proplist.Append(nil, []proplist.Property{proplist.One(name, syntax, data)})
	}
	set := func(name string, t registry.ValueType, data []byte) []byte {
		return opnums.AppendBatch(nil, []opnums.BatchCommand{{Type: opnums.BatchSetValue, Name: name, ValueType: uint32(t), Data: data}})
	}
	return map[string][]byte{
		"ASCII":                  []byte(canary + canary),
		"UTF-16":                 text,
		"JSON":                   []byte(`{"password":"` + canary + `"}`),
		"innocent property":      list("Colour", proplist.SyntaxSZ, text),
		"command line":           list("CommandLine", proplist.SyntaxExpandSZ, text),
		"list of texts":          list("Environment", proplist.SyntaxMultiSZ, registry.EncodeMultiSZ([]string{"A=1", canary})),
		"secret":                 list("Name", proplist.SyntaxSecret, text),
		"sealed secret":          list("Name", proplist.SyntaxSealed, []byte(canary)),
		"binary property":        list("Name", proplist.SyntaxBinary, []byte(canary)),
		"descriptor":             list("Name", proplist.SyntaxSecurity, []byte(canary+canary)),
		"URL":                    list("Path", proplist.SyntaxSZ, registry.EncodeSZ("smb://user:"+canary+"@host/share")),
		"memory after a text":    list("Name", proplist.SyntaxSZ, append(registry.EncodeSZ("a"), text...)),
		"memory after a list":    append(list("Name", proplist.SyntaxSZ, registry.EncodeSZ("a")), text...),
		"memory after no list":   append(make([]byte, 4), text...),
		"batch":                  set("Colour", registry.TypeSZ, text),
		"binary value in batch":  set("Name", registry.TypeBinary, text),
		"long number in a batch": set("Name", registry.TypeDWord, text),
	}
}

// plant puts data into all bytes of v, and the canary into all strings if texts is set. It returns
// the names of those fields.
func plant(v reflect.Value, name string, data []byte, texts bool) (planted []string) {
	switch v.Kind() { //nolint:exhaustive // numbers stay 0
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		return plant(v.Elem(), name, data, texts)
	case reflect.String:
		if texts {
			v.SetString(canary)
			return []string{name}
		}
	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			v.SetBytes(data)
			return []string{name}
		}
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		return plant(v.Index(0), name, data, texts)
	case reflect.Struct:
		for f, field := range v.Fields() {
			planted = append(planted, plant(field, f.Name, data, texts)...)
		}
	}
	return planted
}

func describeAsText(t *testing.T, request, v reflect.Value) string {
	t.Helper()
	d := describer{iface: recording.ClusAPI, policy: rpcPolicies[recording.ClusAPI], request: request}
	text, err := recording.Marshal(d.fields(v))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// Every buffer of every method gets each secret, as each type of registry value.
func TestBuffersOfAllMethods(t *testing.T) {
	listsOfNames := []string{"CreateGroupEnumIn", "CreateResourceEnumIn", "SetGroupNodeListV2In"}
	checked := 0
	for _, m := range wire.Methods() {
		for _, zero := range []any{m.In, m.Out} {
			for format, data := range secretBuffers() {
				v := reflect.New(reflect.TypeOf(zero)).Elem()
				if len(plant(v, "", data, false)) == 0 || slices.Contains(listsOfNames, v.Type().Name()) {
					continue
				}
				for valueType := range registry.TypeQWord + 1 {
					for field, n := range map[string]int{"Type": int(valueType), "Required": len(data), "TotalSize": len(data)} {
						if f := v.FieldByName(field); f.CanUint() {
							f.SetUint(uint64(n))
						}
					}
					if text := describeAsText(t, reflect.ValueOf(m.In), v); leaks(text) {
						t.Errorf("%s, %s: %s", v.Type(), format, text)
					}
					checked++
				}
			}
		}
	}
	if checked < 1000 {
		t.Errorf("only %d buffers were checked", checked)
	}
}

// The only string of ClusAPI that is no name is a password.
func TestTextsOfAllMethods(t *testing.T) {
	withheld := map[string]bool{}
	for _, m := range wire.Methods() {
		for _, zero := range []any{m.In, m.Out} {
			v := reflect.New(reflect.TypeOf(zero)).Elem()
			plant(v, "", nil, true)
			for _, match := range regexp.MustCompile(`"(\w+)":\[?"\(withheld\)"`).FindAllStringSubmatch(describeAsText(t, v, v), -1) {
				withheld[match[1]] = true
			}
		}
	}
	if got := slices.Sorted(maps.Keys(withheld)); !slices.Equal(got, []string{"NewPassword"}) {
		t.Errorf("withheld: %q", got)
	}
}

// A code whose buffers are recorded as they are must be one of the specification, and have nothing
// to do with credentials.
func TestControlCodes(t *testing.T) {
	credentials := regexp.MustCompile(`^$|PWD|CRED|TOKEN|CRYPTO|CLOUD|(GET|SET|VALIDATE)_(RO_)?PRIVATE_PROPERTIES|SET_ACCOUNT`)
	codes := append(slices.Collect(maps.Keys(controlNames())), 0, 0x01e00001)
	for _, formats := range [][]controlFormat{controlInputs, controlOutputs} {
		for _, code := range codes {
			for format, data := range secretBuffers() {
				text, _ := recording.Marshal(controlBuffer(formats, code, data))
				if leaks(string(text)) && credentials.MatchString(controlNames()[code].Name) {
					t.Errorf("%s, %s: %s", controlLabel(code), format, text)
				}
			}
		}
		for _, f := range formats {
			for _, suffix := range f.suffixes {
				if !slices.ContainsFunc(codes, func(code uint32) bool { return strings.HasSuffix(controlNames()[code].Name, suffix) }) {
					t.Errorf("no code ends with %s", suffix)
				}
			}
		}
	}
}

func TestHarmlessValuesAreDecoded(t *testing.T) {
	const getCommonProperties = 0x03000059
	list := proplist.Append(nil, []proplist.Property{
		proplist.One("Name", proplist.SyntaxSZ, registry.EncodeSZ("Shop")),
		proplist.One("Priority", proplist.SyntaxDWord, registry.EncodeDWord(2000)),
		proplist.One("Description", proplist.SyntaxSZ, registry.EncodeSZ("abc")),
		proplist.One("Password", proplist.SyntaxDWord, registry.EncodeDWord(1234)),
	})
	f, size := ndr.Format{Version: 3}, uint32(len(list))
	stub, _ := ndr.Append(nil, f, &wire.GroupControlIn{ControlCode: getCommonProperties, OutBufferSize: size})
	reply, _ := ndr.Append(nil, f, &wire.GroupControlOut{OutBuffer: list, OutBufferSize: size, BytesReturned: size})
	call, err := DescribeClusAPI(77, f, stub, reply, 0)
	const want = `"properties":[{"name":"Name","syntax":65539,"size":10,"text":["Shop"]},{"name":"Priority","syntax":65538,"size":4,"number":2000},` +
		`{"name":"Description","syntax":65539,"size":8,"withheld":true},{"name":"Password","syntax":65538,"size":4,"withheld":true}]`
	if err != nil || call.Method != "ApiGroupControl" || !strings.HasSuffix(call.Control, "GET_COMMON_PROPERTIES") || !strings.Contains(string(call.Out), want) {
		t.Errorf("%s %s: %s, %v", call.Method, call.Control, call.Out, err)
	}
}

func TestUnknownInterfaceShowsOnlyNumbers(t *testing.T) {
	r := started(Config{Dir: t.TempDir()})
	in := struct {
		Name   string
		Token  []byte
		Key    [12]byte
		Units  []uint16
		Number uint32
	}{canary, []byte(canary), [12]byte([]byte(canary)), []uint16{'C', 'a', 'n', 'a'}, 77}
	r.TraceCall(&msrpc.Call{Interface: &msrpc.Interface{Name: "new"}, Identity: administrator, Reply: []byte(canary)}, &msrpc.Trace{In: &in})
	if text := recorded(t, r); leaks(text) || !strings.Contains(text, `"Number":77`) || !strings.Contains(text, `"status":0`) {
		t.Error(text)
	}
}

func TestShowQuery(t *testing.T) {
	for query, want := range map[string]string{
		`SELECT * FROM A WHERE Name = 'Shop' AND Colour = "red"`:    `SELECT * FROM A WHERE Name = 'Shop' AND Colour = "(withheld)"`,
		`Name LIKE 'Sh%' OR Password like 'x%'`:                     `Name LIKE 'Sh%' OR Password like '(withheld)'`,
		`TargetInstance ISA 'B' AND TargetInstance.Description<>''`: `TargetInstance ISA 'B' AND TargetInstance.Description<>''`,
		`A.Name="it\"s",Key="a\"b"`:                                 `A.Name="it\"s",Key="(withheld)"`,
		`'x' = Name`:                                                `'(withheld)' = Name`,
		`Name = 'a' 'b'`:                                            `Name = 'a' '(withheld)'`,
		`Name = 'no end`:                                            `Name = '(withheld)'`,
		`*[EventData[Data[@Name='Group']='x']]`:                     `*[EventData[Data[@Name='Group']='(withheld)']]`,
	} {
		if got := showQuery(query); got != want {
			t.Errorf("%s: got %s", query, got)
		}
	}
}

// refusing is a namespace whose error quotes a value.
type refusing struct{ cim.Namespace }

func (refusing) Invoke(context.Context, cim.Path, string, *cim.Instance) (*cim.Instance, error) {
	return nil, cim.Errorf(cim.InvalidParameter, "%s is wrong", canary)
}

func TestCIM(t *testing.T) {
	r := started(Config{Dir: t.TempDir()})
	instance := func(values ...cim.Property) *cim.Instance {
		return cim.NewInstance(&cim.Class{Name: "A", Properties: values})
	}
	in := instance(
		cim.Property{Name: "NodeName", Type: cim.String, Default: "NODE2"},
		cim.Property{Name: "AccountKey", Type: cim.String, Default: canary},
		cim.Property{Name: "Colours", Type: cim.String | cim.Array, Default: []string{canary}},
		cim.Property{Name: "InputBuffer", Type: cim.Uint8 | cim.Array, Default: []byte(canary)},
		cim.Property{Name: "Units", Type: cim.Char16 | cim.Array, Default: []uint16{'C', 'a', 'n', 'a'}},
		cim.Property{Name: "NoTime", Type: cim.DateTime, Default: canary},
		cim.Property{Name: "NoPath", Type: cim.Reference, Default: canary},
		cim.Property{Name: "Link", Type: cim.Reference, Default: `A.Key="` + canary + `"`},
		cim.Property{Name: "Private", Type: cim.Object, Default: instance(cim.Property{Name: "Colour", Type: cim.String, Default: canary})},
	)
	ns, _ := r.Namespace("root/mscluster", administrator, nil, func() (cim.Namespace, error) { return refusing{}, nil })
	if _, err := ns.Invoke(t.Context(), cim.Path{Class: "A", Keys: []cim.Key{{Value: canary}}}, "Do", in); err == nil {
		t.Error("the error is lost")
	}
	text := recorded(t, r)
	if leaks(text) || !strings.Contains(text, `"NodeName":"NODE2"`) || !strings.Contains(text, "WBEM_E_INVALID_PARAMETER") {
		t.Error(text)
	}
}

func TestEnvelopes(t *testing.T) {
	r := started(Config{Dir: t.TempDir()})
	const request = `<s:Envelope xmlns:s="urn:s"><s:Header><Action s:mustUnderstand="true">http://x/Invoke</Action>
		<SelectorSet><Selector Name="Name">Shop</Selector><Selector Name="Key">` + canary + `</Selector></SelectorSet>
		<OptionSet><Option Name="O">` + canary + `</Option></OptionSet></s:Header>
		<s:Body><Do_INPUT hint="` + canary + `"><Value>` + canary + `</Value><Action>` + canary + `</Action><InputBuffer>67</InputBuffer></Do_INPUT>
		<Enumerate><Filter>Colour = '` + canary + `'</Filter></Enumerate><!-- ` + canary + ` --></s:Body></s:Envelope>`
	const fault = `<Envelope><Body><Fault><Code><Value>s:Sender</Value></Code><Reason><Text>` + canary + `</Text></Reason></Fault></Body></Envelope>`
	r.TraceMessage(&wsman.Message{Began: time.Now(), Request: []byte(request), Response: []byte(fault), Status: 500})
	r.TraceMessage(&wsman.Message{Began: time.Now(), Request: []byte("<a>&" + canary + ";</a>")})
	text := recorded(t, r)
	for _, want := range []string{`"method":"Invoke"`, "<Selector Name='Name'>Shop<", "<Value>s:Sender<", "<InputBuffer>(withheld)<", "not valid XML"} {
		if !strings.Contains(text, want) {
			t.Errorf("no %s", want)
		}
	}
	if leaks(text) || t.Failed() {
		t.Error(text)
	}
}

func FuzzDescribe(f *testing.F) {
	for _, data := range secretBuffers() {
		stub, _ := ndr.Append(nil, ndr.Format{Version: 3}, &wire.GroupControlIn{InBuffer: data, InBufferSize: uint32(len(data))})
		f.Add(uint16(77), stub)
		f.Add(uint16(0), data)
	}
	f.Fuzz(func(t *testing.T, opnum uint16, data []byte) {
		if _, err := DescribeClusAPI(opnum, ndr.Format{Version: 3}, data, data, 0); err != nil {
			t.Error(err)
		}
		for _, decode := range []func([]byte) recording.Buffer{propertyList, batch, descriptor, texts, oneText, smallStruct} {
			if b := decode(data); b.Size != len(data) {
				t.Errorf("size %d of %d bytes", b.Size, len(data))
			}
		}
		if query := "Key='" + canary + string(data); leaks(showQuery(query)[:len("Key='")+len(canary)/2]) {
			t.Errorf("%q is shown", query)
		}
	})
}
