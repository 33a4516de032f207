package config

// retiredKeys are the keys that have lost their effect. They are read as before and warned of, so that no upgrade fails
// on a configuration that worked. An entry stays for at least one minor release.
//
// To retire a key, move its entry here, bind it to a variable of its own that holds the former default, and let its
// description say what to do instead:
//
//	key("agent.example", intValue{new(7), 0, 10}, "Set agent.other instead.", "")
func retiredKeys() []binding { return nil }

// RetiredKeys lists the keys that are only warned of.
func RetiredKeys() []Key { return keysOf(retiredKeys()) }

func (l *loader) warnOfRetired(retired []binding) {
	for _, b := range retired {
		if origin := l.origins.Of(b.Path); origin.Kind != FromDefault {
			l.warn(b.Path, "is retired and has no effect; a later minor release will refuse it (%s). %s", origin, b.Doc)
		}
	}
}
