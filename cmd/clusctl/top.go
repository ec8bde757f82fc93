package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"clusd/internal/frontend/exit"
	"clusd/internal/text/printable"
	"clusd/opnums/client"
)

func (a *app) topCommand() *cobra.Command {
	var interval time.Duration
	var once bool
	cmd := &cobra.Command{
		Use:   "top",
		Short: "Show a live view of nodes, groups and resources; q or Ctrl-C ends it",
		Args:  noArgs,
	}
	cmd.Flags().DurationVar(&interval, "interval", time.Second, "time between updates")
	cmd.Flags().BoolVar(&once, "once", false, "print one view and exit")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		s := a.screen(cmd)
		if interval <= 0 {
			return exit.Usagef("--interval: %s is not allowed; allowed: a time such as 1s", interval)
		}
		if !once && s.width == 0 {
			return exit.Usagef("top requires a terminal; without one, pass --once or use clusctl status --watch")
		}
		if once {
			var l *load
			err := a.run(cmd.Context(), func(c *client.Client) (err error) {
				l, err = readLoad(c)
				return err
			})
			if err != nil {
				return err
			}
			l.text(s, height())
			return nil
		}
		return a.live(cmd, s, interval)
	}
	return a.plain(cmd)
}

// height returns the number of lines of the terminal, or 0.
func height() int {
	_, lines, err := term.GetSize(int(os.Stdout.Fd()))
	if err != nil {
		return 0
	}
	return lines
}

// live redraws the view until the user interrupts it. It overwrites the previous frame to avoid
// flicker.
func (a *app) live(cmd *cobra.Command, s *screen, interval time.Duration) error {
	if _, err := a.config(cmd.Context()); err != nil { // a password prompt needs the terminal as it is
		return err
	}
	ctx, restore := untilQuit(cmd.Context())
	defer restore()
	const enter, leave = "\x1b[?1049h\x1b[?25l", "\x1b[?25h\x1b[?1049l"
	fmt.Fprint(s, enter)
	defer fmt.Fprint(s, leave)
	onError := func(err error) { draw(s, func(s *screen) { fmt.Fprintln(s, "No node answers:", err) }) }
	return a.repeat(ctx, interval, onError, func(c *client.Client) (done bool, err error) {
		l, err := readLoad(c)
		if err == nil {
			draw(a.screen(cmd), func(s *screen) { l.text(s, height()) })
		}
		return false, err
	})
}

// untilQuit returns a context that ends when the user presses q or Ctrl-C. It puts the terminal into
// raw mode until restore is called. Without a terminal on standard input, only signals end it.
func untilQuit(parent context.Context) (ctx context.Context, restore func()) {
	before, err := term.MakeRaw(stdin())
	if err != nil {
		return parent, func() {}
	}
	ctx, quit := context.WithCancel(parent)
	go func() { // ends with the process if the context ends first
		defer quit()
		const ctrlC = 3
		key := make([]byte, 1)
		for key[0] != 'q' && key[0] != 'Q' && key[0] != ctrlC {
			if _, err := os.Stdin.Read(key); err != nil {
				return
			}
		}
	}()
	return ctx, func() {
		quit()
		_ = term.Restore(stdin(), before) // fails only if the terminal is gone
	}
}

// draw replaces the frame on the terminal.
func draw(s *screen, frame func(s *screen)) {
	var b bytes.Buffer
	frame(&screen{&b, s.width, s.colours})
	text := strings.ReplaceAll(strings.TrimSuffix(b.String(), "\n"), "\n", "\x1b[K\r\n")
	fmt.Fprint(s, "\x1b[H", text, "\x1b[K\x1b[J")
}

// load is the data that top shows.
type load struct {
	cluster, node string
	at            time.Time
	nodes         *table
	groups        []topGroup
	maintenance   client.Maintenance
	count         map[string]int // resources by state
}

type topGroup struct {
	name, state, owner string
	resources          []client.ResourceInfo
}

func readLoad(c *client.Client) (*load, error) {
	l := &load{at: time.Now(), count: map[string]int{}}
	var err error
	if l.cluster, l.node, err = c.ClusterName(); err != nil {
		return nil, err
	}
	if l.maintenance, err = c.InMaintenance(); err != nil {
		return nil, err
	}
	groups, err := c.GroupList()
	if err != nil {
		return nil, err
	}
	resources, err := c.Resources()
	if err != nil {
		return nil, err
	}
	owned, members := map[string]int{}, map[string][]client.ResourceInfo{}
	for _, r := range resources {
		members[r.Group] = append(members[r.Group], r)
	}
	for i := range groups {
		g := topGroup{name: groups[i].Name, state: client.Groups.StateName(groups[i].State), owner: groups[i].Owner}
		owned[g.owner]++
		g.resources = members[g.name]
		l.groups = append(l.groups, g)
	}
	running := map[string]int{}
	for i := range resources {
		state := client.Resources.StateName(resources[i].State)
		l.count[state]++
		if state == "Online" {
			running[resources[i].Node]++
		}
	}
	nodes, err := listNodes(c)
	if err != nil {
		return nil, err
	}
	l.nodes = &table{columns: []column{{"NODE", "name", false}, {"STATE", "state", false}, {"GROUPS", "", false}, {"ONLINE", "", false}}}
	for _, row := range nodes.rows {
		l.nodes.add(row[0], row[1], fmt.Sprint(owned[row[0]]), fmt.Sprint(running[row[0]]))
	}
	slices.SortStableFunc(l.groups, func(a, b topGroup) int { return rankOf(a.state) - rankOf(b.state) })
	return l, nil
}

// rankOf orders states so that groups that need attention come first.
func rankOf(state string) int {
	return slices.Index([]string{"Failed", "Pending", "PartialOnline", "Online", "Offline"}, state)
}

// text writes at most the given number of lines. 0 means no limit.
func (l *load) text(s *screen, lines int) {
	var counts []string
	for _, state := range sortedKeys(l.count) {
		counts = append(counts, fmt.Sprintf("%d %s", l.count[state], state))
	}
	if len(counts) == 0 {
		counts = []string{"none"}
	}
	title := fmt.Sprintf("Cluster %s at %s, %s", printable.String(l.cluster), printable.String(l.node), l.at.Format("15:04:05"))
	if l.maintenance.Cluster {
		title += ", in maintenance mode"
	}
	if s.colours {
		title = paint(bold, title)
	}
	fmt.Fprintf(s, "%s\n%d groups; resources: %s\n\n", title, len(l.groups), strings.Join(counts, ", "))
	l.nodes.text(s, false)
	fmt.Fprintln(s)
	t := &table{columns: []column{{"GROUP", "name", false}, {"STATE", "state", false}, {"OWNER", "", false}, {"RESOURCES", "", false}}}
	rows := lines - 8 - len(l.nodes.rows)
	for i, g := range l.groups {
		if lines > 0 && i+1 >= rows && i+1 < len(l.groups) {
			t.add(fmt.Sprintf("… and %d more", len(l.groups)-i), "", "", "")
			break
		}
		var parts []string
		for _, r := range g.resources {
			parts = append(parts, r.Name+mark(client.Resources.StateName(r.State))+maintenanceMark(l.maintenance.Resources, r.Name))
		}
		t.add(g.name+maintenanceMark(l.maintenance.Groups, g.name), g.state, g.owner, strings.Join(parts, " "))
	}
	t.text(s, false)
	fmt.Fprintf(s, "\n%s\n", legend)
}

// legend explains the marks after names.
const legend = "+ online   - offline   ! failed   ~ pending   * in maintenance mode"

// maintenanceMark returns the mark of maintenance mode if name is in the list, and otherwise "".
func maintenanceMark(list []string, name string) string {
	if slices.Contains(list, name) {
		return "*"
	}
	return ""
}

// mark returns the character that shows a resource's state after its name.
func mark(state string) string {
	switch state {
	case "Online":
		return "+"
	case "Offline":
		return "-"
	case "Failed":
		return "!"
	}
	return "~"
}
