package backend

import (
	"slices"
	"testing"
)

func TestNearestCategoryDecidesAboutDeletion(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		global   bool
		category string
		deletes  bool
		by       string
	}{
		{false, "", false, ""}, {true, "", true, ""}, {true, "films", true, ""}, {false, "tvx", false, ""}, {false, "films/tv", false, ""},
		{false, "tv", true, "tv"}, {false, " tv ", true, "tv"}, {false, "tv/hd/new", true, "tv"},
		{true, "tv/keep/new", false, "tv/keep"}, {false, "tv/keep/not/x", true, "tv/keep/not"},
	} {
		about := Description{Client: true, Deletion: Deletion{c.global, []string{"tv", "tv/keep/not"}, []string{"tv/keep"}}}
		if deletes, by := DeletionOf(about.Traits()).In(c.category); deletes != c.deletes || by != c.by {
			t.Errorf("%+v: %t by %q", c, deletes, by)
		}
	}
}

func TestTooManyCategoriesCountAsDeleting(t *testing.T) {
	t.Parallel()
	about := Description{Client: true, Deletion: Deletion{Keeping: slices.Repeat([]string{"films"}, 2000)}}
	if traits := about.Traits(); traits.DeletesAtLimit || len(traits.KeepingCategories) > 0 {
		t.Errorf("no category deletes: %v", traits)
	}
	about.Deletion.Deleting = []string{"tv"}
	if traits := about.Traits(); !traits.DeletesAtLimit || len(traits.KeepingCategories) > 0 {
		t.Errorf("one category deletes: %v", traits)
	}
}
