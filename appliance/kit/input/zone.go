package input

import (
	"errors"
	"regexp"
	"strings"
	"sync"
	"time"
	_ "time/tzdata" // zones on machines that have none
)

// ErrZone is the refusal of a name that the time zone database does not have.
var ErrZone = errors.New("must be a time zone of the IANA database, such as UTC or Europe/Berlin")

var (
	zones sync.Map // lower-case name → *time.Location; only names that exist are kept, some 600

	zoneName = regexp.MustCompile(`^[a-z][\w+-]{0,30}(?:/[\w+-]{1,30}){0,2}$`)
	zoneWord = regexp.MustCompile(`[a-z]+`)

	// oddZoneWords are the words of zone names that are not written with one leading capital. The database cannot be
	// listed, so the spelling of a name has to be worked out.
	oddZoneWords = strings.Fields(`ACT BajaNorte BajaSur CDT CET CHAT ComodRivadavia CST DeNoronha DumontDUrville EasterIsland
		EDT EET EST GB GMT HST IN LHI McMurdo MDT MET MST NSW NZ PDT PRC PST ROC ROK SU UCT US UTC WET au es of`)
)

// Zone finds a time zone by its IANA name, in any case. String of the result is the database's spelling, which is the one
// to store and to pass on. Names that depend on the machine, such as "Local" and "localtime", are refused.
func Zone(name string) (*time.Location, error) {
	name = strings.ToLower(strings.TrimSpace(name))
	if loc, ok := zones.Load(name); ok {
		return loc.(*time.Location), nil
	}
	if name == "local" || name == "localtime" || !zoneName.MatchString(name) {
		return nil, ErrZone
	}
	loc, err := time.LoadLocation(zoneWord.ReplaceAllStringFunc(name, spellZoneWord))
	if err != nil {
		return nil, ErrZone
	}
	zones.Store(name, loc)
	return loc, nil
}

func spellZoneWord(word string) string {
	for _, odd := range oddZoneWords {
		if strings.EqualFold(word, odd) {
			return odd
		}
	}
	return strings.ToUpper(word[:1]) + word[1:]
}
