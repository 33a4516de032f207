package console

import (
	"net/http"

	"signalbox/transport/api/shape"
)

const mentionChannelAPI = "/mention-channel"

func mentionsPage(v *visit) (*page, error) {
	var data struct {
		Channel *channelRow
		Last    *deliveryRow
	}
	if err := v.get(mentionChannelAPI, &data); err != nil {
		return nil, err
	}
	p := &page{View: "mentions", Data: data, Title: "Mentions", Tabs: v.accountTabs(), Live: true,
		Lead: "Your mentions show only in the console."}
	actions := []action{{Label: "Set up…", URL: v.url("mentions", "channel"), Icon: "bell", Tone: "primary"}}
	if data.Channel != nil {
		data.Channel.Last, p.Lead = data.Last, "Your mentions also go to your own channel."
		actions = []action{{Label: "Send a test", URL: v.url("mentions", "test"), Post: true},
			{Label: "Change…", URL: v.url("mentions", "channel")}, {Label: "Turn off…", URL: v.url("mentions", "off")}}
	}
	if v.may(http.MethodPut, mentionChannelAPI) {
		p.Actions = actions
	}
	return p, nil
}

func mentionChannelForm(v *visit) (*form, error) {
	if err := v.need(http.MethodPut, mentionChannelAPI); err != nil {
		return nil, err
	}
	f := &form{Title: "Where should your mentions go?", Cancel: v.url("mentions")}
	var kinds []option
	for _, k := range channelKinds {
		switch k.Value {
		case "room":
		case v.value("kind"):
			return v.mentionSettingsForm(f, k.Value)
		default:
			k.Value = query(v.url("mentions", "channel"), "kind", k.Value)
			kinds = append(kinds, k)
		}
	}
	f.View, f.Data = "channel-kinds", kinds
	return f, nil
}

func (v *visit) mentionSettingsForm(f *form, kind string) (*form, error) {
	f.Text, f.Fields, f.Verb = []string{"Settings are stored encrypted and are not shown again."}, channelSettings(kind), "Save channel"
	f.Do = func() (*page, error) {
		body := shape.SetMentionChannel{Kind: kind}
		return v.saveChannel(http.MethodPut, mentionChannelAPI, f, &body, &body.Settings)
	}
	if kind == "email" {
		return v.askAgain(f, "")
	}
	return f, nil
}

func mentionsOffForm(v *visit) (*form, error) {
	return &form{Title: "Turn off mention notifications?", Verb: "Turn off", Danger: true, Cancel: v.url("mentions"),
		Text: []string{"This deletes your channel's settings and the notifications that wait for it."},
		Do:   v.sending(http.MethodDelete, mentionChannelAPI, done(v.url("mentions"), "Mention notifications are off.")),
	}, v.need(http.MethodDelete, mentionChannelAPI)
}

// testMentionChannel leads back to the page, which shows the outcome.
func testMentionChannel(v *visit) (*page, error) {
	return goTo(v.url("mentions")), v.call(http.MethodPost, mentionChannelAPI+"/test", nil, nil)
}
