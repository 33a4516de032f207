package store

import (
	"strings"
	"testing"
)

func TestAJSONArgumentCountsTowardsTheSizeOfACommit(t *testing.T) {
	var asText, asJSON reader
	word := strings.Repeat("x", 1000)
	asText.bind([]any{`["` + word + `"]`})
	asJSON.bind([]any{JSON([]string{word})})
	if asJSON.bytes != asText.bytes {
		t.Errorf("it counts as %d bytes, and its text as %d", asJSON.bytes, asText.bytes)
	}
}
