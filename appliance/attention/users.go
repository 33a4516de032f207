package attention

import (
	"strings"

	"signalbox/appliance/access"
	"signalbox/appliance/condition"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/notify"
	"signalbox/appliance/room/identity"
)

// suspendedUsers gives names and reasons only to admins.
func (v survey) suspendedUsers() error {
	row := condition.UserSuspended
	isAdmin := access.Authorize(v.query.Who, "users", false, access.Admin, nil) == nil
	users, err := identity.SuspendedPeople(v.tx)
	for _, p := range users {
		c := Concern{ID: p.ID, Name: human.ShortID(p.ID.String()), Since: optional.Value(p.DisabledAt)}
		if isAdmin {
			c.Name, c.Detail = p.Name, p.Suspension.Explain()+"; disable them if they have left"
			c.adminScope = "users"
			c.adminWording = &notify.Wording{Title: strings.ReplaceAll(row.Title, "{id}", p.Name), Plural: row.Plural, Name: p.Name,
				Detail: c.Detail, Next: row.RemedyFor(p.ID)}
		}
		v.add(row, c)
	}
	return err
}
