package attention

import (
	"signalbox/appliance/access"
	"signalbox/appliance/condition"
)

// keys asks admins about the keys that got private rooms without a warning. Newer keys came with one, and are not listed.
func (v survey) keys() error {
	keys, err := access.UnreviewedKeys(v.tx)
	for _, k := range keys {
		v.add(condition.KeyUnreviewed, Concern{ID: k.ID, Name: k.Name, Detail: "choose the rooms that it needs: none, public or all"})
	}
	return err
}
