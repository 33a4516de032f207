package human

// ShortID is the prefix of an id that is shown to people, and that commands accept for it. A UUID of version 7 begins with its
// millisecond and a counter within that, so it is unique only with both.
func ShortID(id string) string {
	if len(id) == 36 && id[13:15] == "-7" {
		return id[:18]
	}
	n := 0
	for i := range id {
		if n++; n > 8 {
			return id[:i]
		}
	}
	return id
}
