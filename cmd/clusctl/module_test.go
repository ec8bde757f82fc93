package main

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"clusd/internal/api/proptable"
)

// The PowerShell module offers each common property.
func TestModuleKnowsProperties(t *testing.T) {
	text, err := os.ReadFile("../../powershell/Clusd/Private/CommonProperties.psd1")
	if err != nil {
		t.Fatal(err)
	}
	offered := map[string][]string{}
	for _, m := range regexp.MustCompile(`(\w+)'? = '([^']*)'`).FindAllStringSubmatch(string(text), -1) {
		offered[m[1]] = strings.Fields(m[2])
	}
	for kind, class := range map[string]string{
		"cluster": "cluster", "node": "node", "group": "group", "resource": "resource", "type": "resourcetype", "network": "network", "interface": "netinterface",
	} {
		var want []string
		for _, row := range proptable.Of(class, "") {
			if !strings.Contains(row.Name, " ") {
				want = append(want, row.Name)
			}
		}
		slices.Sort(want)
		if want = slices.Compact(want); len(want) == 0 || !slices.Equal(offered[kind], want) {
			t.Errorf("%s: the module has %v, want %v", kind, offered[kind], want)
		}
	}
}
