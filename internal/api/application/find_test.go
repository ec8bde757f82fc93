package application

import (
	"errors"
	"strings"
	"testing"

	"clusd/opnums/win32"
)

func TestFind(t *testing.T) {
	list := []Application{
		{ID: "1a", Name: "clone:shop"},
		{ID: "2b", Name: "Shop"},
		{ID: "clone:shop", Name: "shop", Groups: []Group{{ID: "3c", Name: "shop-primary"}}},
		{ID: "4d", Name: "Büro", Clones: []string{"data"}},
	}
	for name, id := range map[string]string{"BÜRO": "4d", "2B": "2b", "Clone:Shop": "clone:shop", "1a": "1a"} {
		if a, err := Find(list, name); err != nil || a.ID != id {
			t.Errorf("%s: got %+v, %v; want %s", name, a, err, id)
		}
	}
	for name, want := range map[string]struct {
		code win32.Status
		text string
	}{
		"SHOP":         {win32.ErrInvalidParameter, "use the ID 2b or clone:shop"},
		"Shop-Primary": {win32.ErrGroupNotFound, `a part of "shop"`},
		"data":         {win32.ErrGroupNotFound, `a part of "Büro"`},
		"mail":         {win32.ErrGroupNotFound, `no application "mail"`},
		"":             {win32.ErrGroupNotFound, `no application ""`},
	} {
		if _, err := Find(list, name); !errors.Is(err, want.code) || !strings.Contains(err.Error(), want.text) {
			t.Errorf("%q: got %v, want %+v", name, err, want)
		}
	}
}
