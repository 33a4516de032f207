package console

import (
	"net/http"
	"slices"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/fault"
	"signalbox/transport/api/shape"
)

func bridgeRoutes() []route {
	return []route{
		show("/bridges", bridgesPage),
		dialog("/bridges/new", newPairForm),
		dialog("/bridges/{id}/tokens", managing(bridgeTokensForm)),
		dialog("/bridges/{id}/delete", managing(deleteBridgeForm)),
		dialog("/bridges/{id}/rooms/{room}/unpair", managing(unpairForm)),
		act("/bridges/{id}/enable", enableBridge(true)),
		act("/bridges/{id}/disable", enableBridge(false)),
		dialog("/bridges/{id}/agents/{agent}", about((*visit).bridgeOfPath, allowBridgeForm)),
		dialog("/bridges/{id}/link", askingAgain(about((*visit).bridgeOfPath, linkChatForm))),
		act("/bridge-links/{id}/confirm", confirmChatLink),
		act("/bridge-links/{id}/unlink", unlinkChat),
	}
}

func (v *visit) managesBridges() bool {
	return v.may(http.MethodPost, "/bridges") && (v.who.RoomAdmin || !v.who.Personal())
}

func (v *visit) bridge(id string) (shape.Bridge, error) {
	var all []shape.Bridge
	if err := v.get("/bridges", &all); err != nil {
		return shape.Bridge{}, err
	}
	i := slices.IndexFunc(all, func(b shape.Bridge) bool { return b.ID == id })
	if i < 0 {
		return shape.Bridge{}, fault.New(fault.NotFound, "bridge not found")
	}
	return all[i], nil
}

func (v *visit) bridgeOfPath() (shape.Bridge, error) { return v.bridge(v.PathValue("id")) }

type bridgeView struct {
	shape.Bridge
	Mine, Others []shape.BridgeLink
}

func bridgesPage(v *visit) (*page, error) {
	var data struct {
		Bridges                    []bridgeView
		Manages, IsUser, MayUnlink bool
	}
	var links []shape.BridgeLink
	if err := v.get("/bridges", &data.Bridges); err != nil {
		return nil, err
	}
	if err := v.getIfAllowed("/bridge-links", &links); err != nil {
		return nil, err
	}
	for _, l := range links {
		i := slices.IndexFunc(data.Bridges, func(b bridgeView) bool { return b.ID == l.Bridge.ID })
		if i < 0 { // who has left a bridge's rooms can still unlink
			i = len(data.Bridges)
			data.Bridges = append(data.Bridges, bridgeView{Bridge: shape.Bridge{ID: l.Bridge.ID, Name: l.Bridge.Name}})
		}
		b := &data.Bridges[i]
		if l.User.ID == v.who.ID {
			b.Mine = append(b.Mine, l)
		} else if l.LinkedAt != nil {
			b.Others = append(b.Others, l)
		}
	}
	data.Manages, data.IsUser = v.managesBridges(), v.who.Kind == access.KindPerson
	data.MayUnlink = v.may(http.MethodDelete, path("bridge-links", uuid.Nil.String()))
	p := &page{View: "bridges", Data: data, Title: "Bridges", Live: true, CLI: cli("bridges", "list"),
		Lead: "A bridge carries a room’s messages to and from Matrix or Slack."}
	if data.Manages {
		p.Actions = []action{{Label: "Pair a room", URL: v.url("bridges", "new"), Icon: "plus", Tone: "primary"}}
	}
	return p, nil
}

func enableBridge(on bool) handler {
	return func(v *visit) (*page, error) {
		return goTo(v.url("bridges")), v.call(http.MethodPatch, path("bridges", v.PathValue("id")), shape.BridgePatch{Enabled: &on}, nil)
	}
}

func linkChatForm(v *visit, b shape.Bridge) (*form, error) {
	f := &form{Title: "Link your chat account", Verb: "Get a code", Cancel: v.url("bridges"),
		Text: []string{"What your account writes on " + b.Name + " will count as written by you, so it can address your agents. " +
			"You get a code to send in the chat, and then confirm here."}}
	f.Do = func() (*page, error) {
		p := &page{View: "bridge-code", Title: "Send this code in the chat"}
		return p, v.confirmed(func() error {
			code, err := v.c.client().StartBridgeLink(v.Request, v.prove, uuid.MustParse(b.ID))
			p.Data = struct {
				Pairs     []shape.BridgePair
				Message   string
				ExpiresAt shape.Time
			}{b.Pairs, code.Message.Reveal(), shape.Time(code.ExpiresAt)}
			return err
		})
	}
	return f, nil
}

func confirmChatLink(v *visit) (*page, error) {
	id, err := uuid.Parse(v.PathValue("id"))
	if err != nil {
		return nil, fault.New(fault.NotFound, "link not found")
	}
	return done(v.url("bridges"), "Your chat account is linked."), v.c.client().ConfirmBridgeLink(v.Request, v.prove, id)
}

func unlinkChat(v *visit) (*page, error) {
	return done(v.url("bridges"), "The chat account is a guest."), v.call(http.MethodDelete, path("bridge-links", v.PathValue("id")), nil, nil)
}

// agentBridge is a bridge on an agent's page.
type agentBridge struct {
	ID, Name string
	Allowed  bool
}

func allowsGuests(b shape.Bridge, agentID string) bool {
	return slices.ContainsFunc(b.Agents, func(a shape.Named) bool { return a.ID == agentID })
}

// agentBridges is empty for a visitor who cannot change them.
func (v *visit) agentBridges(a shape.RoomAgent) (out []agentBridge, err error) {
	if !v.mayManageAgent(a) {
		return nil, nil
	}
	var all []shape.Bridge
	err = v.getIfAllowed("/bridges", &all)
	for _, b := range all {
		out = append(out, agentBridge{b.ID, b.Name, allowsGuests(b, a.ID)})
	}
	return out, err
}

func allowBridgeForm(v *visit, b shape.Bridge) (*form, error) {
	var a shape.RoomAgent
	if err := v.get(path("room-agents", v.PathValue("agent")), &a); err != nil {
		return nil, err
	}
	if !v.mayManageAgent(a) {
		return nil, fault.New(fault.Forbidden, "only the agent's owner or an admin can change this")
	}
	f := &form{Title: "Who on " + b.Name + " may address " + a.Name + "?", Verb: "Save", Cancel: v.url("room-agents", a.ID),
		CLI: cli("bridges", "allow", b.Name, a.Name),
		Fields: []field{{Name: "allowed", Kind: "checkbox", Label: "Also people without a linked account", Value: tickedIf(allowsGuests(b, a.ID)),
			Help: "Everyone in the paired channels can then start its runs and learn whatever it can read. Its policy applies too."}}}
	f.trackEdits(v)
	f.Do = func() (*page, error) {
		method := http.MethodDelete
		if v.value("allowed") == "true" {
			method = http.MethodPut
		}
		return done(f.Cancel, "Saved."), v.call(method, path("bridges", b.ID, "agents", a.ID), nil, nil)
	}
	return f, nil
}
