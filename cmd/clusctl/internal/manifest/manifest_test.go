package main

import "testing"

// Editors of Windows put a mark before the text.
func TestManifestOfWindows(t *testing.T) {
	if m, err := parseManifest([]byte("\ufeffgroups:\r\n- name: Shop\r\n")); err != nil || len(m.Groups) != 1 || m.Groups[0].Name != "Shop" {
		t.Errorf("got %+v, %v", m, err)
	}
}
