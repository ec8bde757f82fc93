package admin

import (
	"slices"
	"testing"

	"clusd/internal/api/application"
)

// The pages have each application once, also if the last one of a page is then deleted.
func TestApplicationPages(t *testing.T) {
	t.Parallel()
	list := []application.Application{
		{ID: "5", Name: "a"}, {ID: "4", Name: "A b"}, {ID: "3", Name: "shop"}, {ID: "clone:shop", Name: "Shop"}, {ID: "1", Name: "z"},
	}
	var ids []string
	after := ""
	for range 5 {
		page, err := applicationPage(slices.Clone(list), after, 1)
		if err != nil || len(page.Applications) != 1 {
			t.Fatalf("after %q: %+v, %v", after, page, err)
		}
		id := page.Applications[0].ID
		ids = append(ids, id)
		after = page.Next
		if len(ids)%2 == 0 {
			list = slices.DeleteFunc(list, func(a application.Application) bool { return a.ID == id })
		}
	}
	if want := []string{"5", "4", "3", "clone:shop", "1"}; !slices.Equal(ids, want) || after != "" {
		t.Errorf("got %q and the position %q, want %q", ids, after, want)
	}
}
