package console

import (
	"cmp"
	"net/http"
	"slices"
	"strings"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/fault"
	"signalbox/transport/api/shape"
)

// keyLimits describes a key's scopes, unless they are its role's.
func keyLimits(k shape.APIKey) string {
	if slices.Equal(k.Scopes, slices.Sorted(slices.Values(access.DefaultScopes(access.Role(k.Role))))) {
		return ""
	}
	for rooms, text := range map[string]string{access.RoomsAll: "", access.RoomsPublic: "public rooms only", access.RoomsNone: "without rooms"} {
		usual, err := access.LimitRooms(access.DefaultScopes(access.Role(k.Role)), rooms)
		slices.Sort(usual)
		if err == nil && slices.Equal(k.Scopes, usual) {
			return text
		}
	}
	return "with " + strings.Join(k.Scopes, ", ")
}

func keyRoomsField(value string) field {
	return field{Name: "rooms", Label: "Rooms", Kind: "radio", Value: value, Options: []option{
		{Value: access.RoomsNone, Label: "No rooms"},
		{Value: access.RoomsPublic, Label: "Public rooms", Help: "Read-only."},
		{Value: access.RoomsAll, Label: "All rooms", Help: "Includes private rooms and direct chats. A personal key reads those that its user can."}}}
}

func (v *visit) typedScopes() []string {
	return strings.Fields(strings.ReplaceAll(v.value("scopes"), ",", " "))
}

// newKeyScopes is empty for all scopes of the role. "No rooms" is preselected, so it does not override typed scopes or the admin role.
func (v *visit) newKeyScopes() ([]string, error) {
	scopes, role := v.typedScopes(), access.Role(v.value("role"))
	rooms, bound := cmp.Or(v.value("rooms"), access.RoomsNone), v.value("project_id") != ""
	switch {
	case role.Rank() == 0: // the API reports it
		return scopes, nil
	case rooms == access.RoomsNone && (bound || len(scopes) > 0 || role == access.Admin):
		return scopes, nil
	case bound:
		return nil, fault.Field("rooms", "only a key for all projects can read rooms")
	case len(scopes) == 0:
		scopes = access.DefaultScopes(role)
	}
	return access.LimitRooms(scopes, rooms)
}

func narrowKeyForm(v *visit) (*form, error) {
	var keys []shape.APIKey
	id := v.PathValue("id")
	target := path("api-keys", id, "narrow")
	if err := cmp.Or(v.need(http.MethodPost, target), v.get("/api-keys", &keys)); err != nil {
		return nil, err
	}
	i := slices.IndexFunc(keys, func(k shape.APIKey) bool { return k.ID == id })
	if i < 0 {
		return nil, fault.New(fault.NotFound, "there is no such key, or it is revoked")
	}
	k := keys[i]
	f := &form{Title: "Narrow " + k.Name, Verb: "Save scopes", Cancel: v.url("keys"), CLI: cli("apikeys", "narrow", id, "--rooms", "none"),
		Text: []string{"The key keeps working, with only what you leave it. Scopes cannot be added again."},
		Fields: []field{{Name: "scopes", Label: "Scopes", Kind: "textarea", Value: strings.Join(k.Scopes, " "),
			Help: "Keep only those that it needs, such as projects:read tasks:read."}},
		Do: func() (_ *page, err error) {
			scopes, rooms := v.typedScopes(), v.value("rooms")
			if rooms != "" && len(scopes) > 0 {
				if scopes, err = access.LimitRooms(scopes, rooms); err != nil {
					return nil, err
				}
			}
			return done(v.url("keys"), "Saved the scopes of "+k.Name+"."), v.call(http.MethodPost, target, shape.NarrowAPIKey{Scopes: scopes}, nil)
		}}
	if k.ReadsPrivateRooms {
		rooms := keyRoomsField(access.RoomsPublic)
		rooms.Help = "Overrides the scopes of rooms below. With No rooms or Public rooms, neither the key nor the notification channels that it set up can post."
		f.Fields = slices.Insert(f.Fields, 0, rooms)
	}
	made := v.keysMadeBy(keys, id)
	if len(made) > 0 {
		f.Text = append(f.Text, "The keys created with it keep their scopes: "+clip(300, strings.Join(made, ", "))+".")
	}
	return f, nil
}
