package console

import (
	"net/http"
	"slices"

	"signalbox/appliance/kit/fault"
	"signalbox/transport/api/shape"
	"signalbox/transport/chat/slack"
)

var errManagesNoBridges = fault.New(fault.Forbidden, "only an admin of rooms can manage bridges")

// managing is an admin's form about the bridge of the path.
func managing(build func(*visit, shape.Bridge) (*form, error)) func(*visit) (*form, error) {
	return func(v *visit) (*form, error) {
		if !v.managesBridges() {
			return nil, errManagesNoBridges
		}
		return about((*visit).bridgeOfPath, build)(v)
	}
}

type pairView struct {
	shape.BridgePreview
	Manifest string // of a new Slack app
}

// newPairForm asks for the room, then for the bridge, and only then for the channel, beside what its members will learn.
func newPairForm(v *visit) (*form, error) {
	if !v.managesBridges() {
		return nil, errManagesNoBridges
	}
	f := &form{Cancel: v.url("bridges")}
	if v.value("room") == "" {
		return f, v.chooseRoomToPair(f)
	}
	view := &pairView{}
	if err := v.get(path("rooms", v.value("room"), "bridge-preview"), &view.BridgePreview); err != nil {
		return nil, err
	}
	f.Title = "Pair " + view.Room.Name
	kind, id := v.value("kind"), v.value("bridge")
	if id == "" && kind != "matrix" && kind != "slack" {
		return f, v.chooseBridge(f, view.Room.ID)
	}
	f.View, f.Data, f.Verb = "bridge-pair", view, "Pair and share messages"
	if id == "" {
		v.pairWithNewBridge(f, view, kind)
		return f, nil
	}
	b, err := v.bridge(id)
	f.Fields = []field{v.chatChannelField(b.Kind)}
	f.CLI = cli("bridges", "pair", b.Name, view.Room.ID, "CHANNEL")
	f.Do = func() (*page, error) {
		body := shape.NewBridgePair{Channel: v.value("channel")}
		return v.pair(http.MethodPut, path("bridges", b.ID, "rooms", view.Room.ID), body)
	}
	return f, err
}

func (v *visit) pair(method, target string, body any) (*page, error) {
	var b shape.Bridge
	err := v.call(method, target, body, &b)
	return done(v.url("bridges"), withWarnings("Room paired.", b.PairingWarnings())), err
}

func pairable(r shape.Room) bool {
	return r.Bridge == nil && r.ArchivedAt == nil && !r.Chat && !r.InternalOnly && r.ChannelType != "direct"
}

func (v *visit) chooseRoomToPair(f *form) error {
	var rooms []shape.Room
	if err := v.get("/rooms", &rooms); err != nil {
		return err
	}
	var choices []option
	for _, r := range rooms {
		if pairable(r) {
			choices = append(choices, option{Value: query(v.here(), "room", r.ID), Label: r.Name})
		}
	}
	if len(choices) == 0 {
		f.Text = []string{"There is no room left to pair. Create one under Rooms."}
	}
	f.Title, f.View, f.Data = "Which room?", "channel-kinds", choices
	return nil
}

func (v *visit) chooseBridge(f *form, room string) error {
	var bridges []shape.Bridge
	if err := v.get("/bridges", &bridges); err != nil {
		return err
	}
	var choices []option
	for _, b := range bridges {
		choices = append(choices, option{query(v.here(), "room", room, "bridge", b.ID), b.Name, "Already signed in as " + b.Account.ID + "."})
	}
	f.View = "channel-kinds"
	f.Data = append(choices,
		option{query(v.here(), "room", room, "kind", "matrix"), "New Matrix bridge", "Needs an account of its own and an unencrypted room."},
		option{query(v.here(), "room", room, "kind", "slack"), "New Slack bridge", "Needs a Slack app, which you create from a manifest."})
	return nil
}

func (v *visit) pairWithNewBridge(f *form, view *pairView, kind string) {
	address := field{Name: "url", Label: "Homeserver URL", Kind: "url", Required: true, Placeholder: "https://matrix.example.com"}
	if kind == "slack" {
		address = field{Name: "url", Label: "API URL", Kind: "url", Advanced: true, Help: "Leave empty for Slack’s default."}
		view.Manifest = slack.Manifest("Signalbox")
	}
	f.Fields = slices.Concat([]field{{Name: "name", Label: "Name of the bridge", Value: kind, Required: true}, address},
		bridgeCredentialFields(kind), []field{v.chatChannelField(kind)})
	f.Do = func() (*page, error) {
		body := shape.NewBridge{Name: v.value("name"), Kind: kind, URL: v.value("url"), RoomID: shape.UUID(view.Room.ID),
			Channel: v.value("channel"), BridgeCredentials: v.bridgeCredentials()}
		return v.pair(http.MethodPost, "/bridges", body)
	}
}

func (v *visit) chatChannelField(kind string) field {
	f := field{Name: "channel", Label: "Matrix room", Value: v.value("channel"), Required: true, Placeholder: "#ops:example.com",
		Help: "Its address, id or link. Invite the bridge’s account first."}
	if kind == "slack" {
		f.Label, f.Placeholder, f.Help = "Slack channel", "#ops", "Its name, id or link. Invite the app to a private channel first."
	}
	return f
}

func bridgeCredentialFields(kind string) []field {
	// With new-password, browsers do not fill in the visitor's own, which would be sent to the chat service.
	hidden := func(name, label, help string) field {
		return field{Name: name, Label: label, Help: help, Kind: "password", Autocomplete: "new-password"}
	}
	if kind == "slack" {
		return []field{hidden("token", "Bot token", "Begins with xoxb-."),
			hidden("app_token", "App-level token", "Begins with xapp-. Both are stored encrypted and not shown again.")}
	}
	token := hidden("token", "Access token", "Instead of user and password. It is stored encrypted and not shown again.")
	token.Advanced = true
	return []field{{Name: "user", Label: "Matrix user", Help: "An account that only the bridge uses."},
		hidden("password", "Its password", "Used once to sign in, and not stored."), token}
}

func (v *visit) bridgeCredentials() shape.BridgeCredentials {
	return shape.BridgeCredentials{Token: v.value("token"), AppToken: v.value("app_token"), User: v.value("user"),
		Password: v.secret("password").Reveal()}
}

func bridgeTokensForm(v *visit, b shape.Bridge) (*form, error) {
	f := &form{Title: "Replace the tokens of " + b.Name, Verb: "Replace tokens", Cancel: v.url("bridges"), CLI: cli("bridges", "update", b.Name),
		Text: []string{"They must belong to " + b.Account.ID + ". Pairs, linked accounts and the backlog stay."}, Fields: bridgeCredentialFields(b.Kind)}
	f.Do = func() (*page, error) {
		body := shape.BridgePatch{BridgeCredentials: v.bridgeCredentials()}
		if body == (shape.BridgePatch{}) {
			return nil, fault.Field(f.Fields[0].Name, "must not be empty")
		}
		return done(f.Cancel, "Tokens replaced."), v.call(http.MethodPatch, path("bridges", b.ID), body, nil)
	}
	return f, nil
}

func afterUnpairing(waiting int) string {
	if waiting == 0 {
		return "Messages stay on both sides."
	}
	return "Messages stay on both sides. The backlog of " + number(waiting) + " will not be sent."
}

func deleteBridgeForm(v *visit, b shape.Bridge) (*form, error) {
	f := &form{Title: "Delete bridge " + b.Name + "?", Verb: "Delete bridge", Danger: true, Confirm: b.Name, Cancel: v.url("bridges"),
		CLI: cli("bridges", "delete", b.Name),
		Text: []string{"This unpairs " + count(len(b.Pairs), "room") + " and unlinks all its chat accounts. " + afterUnpairing(b.Waiting()),
			"Its tokens stay valid until you revoke them at the chat service."}}
	f.Do = v.sending(http.MethodDelete, path("bridges", b.ID), done(f.Cancel, "Bridge deleted."))
	return f, nil
}

func unpairForm(v *visit, b shape.Bridge) (*form, error) {
	i := slices.IndexFunc(b.Pairs, func(p shape.BridgePair) bool { return p.Room.ID == v.PathValue("room") })
	if i < 0 {
		return nil, fault.New(fault.NotFound, "this room is not paired")
	}
	p := b.Pairs[i]
	f := &form{Title: "Unpair " + p.Room.Name + " from " + p.Channel + "?", Verb: "Unpair", Danger: true, Cancel: v.url("bridges"),
		CLI: cli("bridges", "unpair", b.Name, p.Room.ID), Text: []string{afterUnpairing(p.Waiting)}}
	f.Do = v.sending(http.MethodDelete, path("bridges", b.ID, "rooms", p.Room.ID), done(f.Cancel, "Room unpaired."))
	return f, nil
}
