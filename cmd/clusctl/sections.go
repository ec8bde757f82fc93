package main

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// helpSections orders the commands in the help of clusctl.
var helpSections = []struct{ title, commands string }{
	{"Daily work:", "application events group history incidents node status top why"},
	{"Creating applications:", "apply clone disk export fileserver import postgres resource"},
	{"Order and placement:", "affinity checkpoint dep faultdomain groupset"},
	{"Checking and predicting:", "alert log validate whatif windows"},
	{"The cluster itself:", "backup cluster interface keys network quorum reg token type"},
	{"This program:", "completion help login logout version"},
}

// sectionOf returns the title of a command's section, or "".
func sectionOf(name string) string {
	for _, s := range helpSections {
		if slices.Contains(strings.Fields(s.commands), name) {
			return s.title
		}
	}
	return ""
}

// addSections puts each command of root into its section.
func addSections(root *cobra.Command) {
	for _, s := range helpSections {
		root.AddGroup(&cobra.Group{ID: s.title, Title: s.title})
	}
	for _, cmd := range root.Commands() {
		cmd.GroupID = sectionOf(cmd.Name())
	}
	root.SetHelpCommandGroupID(sectionOf("help"))
	root.SetCompletionCommandGroupID(sectionOf("completion"))
}
