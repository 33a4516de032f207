package sample

import (
	"bytes"
	"context"
	"image"
	"image/color"
	"image/draw"
	"image/png"
	"io"
	"mime/multipart"
	"net/http"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/kit/secret"
	"signalbox/transport/api/shape"
	"signalbox/transport/sim/roomclient"
)

// FillRooms puts in the people and three rooms. In "releases", build-bot is connected and answers; review-bot is not.
func (s *Shop) FillRooms() {
	s.t.Helper()
	ben := s.create("/people", object{"name": s.name("Ben Okafor"), "email": BenEmail, "password": Password})
	ada := s.create("/people", object{"name": s.name("Ada Moreau"), "email": AdaEmail, "password": Password, "role": "admin"})
	mia := s.create("/people", object{"name": s.name("Mia Lindqvist"), "email": MiaEmail, "password": Password})
	s.Call("POST", "/memberships", object{"person": ada, "role": "admin"}, nil)
	s.Call("POST", project+"/memberships", object{"person": mia, "role": "operator"}, nil)
	s.Call("POST", "/invitations", object{"email": "noor@shop.example", "role": "viewer"}, nil)
	left := s.create("/people", object{"name": s.name("Tom Weber"), "email": "tom@shop.example"})
	s.Call("POST", "/people/"+left+"/disable", nil, nil)
	s.HasPeople = true
	build, review := s.roomAgent("build-bot", "Runs builds and deploys"), s.roomAgent("review-bot", "Reviews pull requests")
	room := func(name, description string, agents ...uuid.UUID) string {
		return s.create("/rooms", object{"name": s.name(name), "description": s.name(description),
			"agent_ids": append([]uuid.UUID{}, agents...), "person_ids": []string{ada, ben, mia}})
	}
	releases := room("releases", "What ships today, and what holds it up", build.AgentID, review.AgentID)
	s.Call("POST", "/room-grants", object{"agent_id": build.AgentID, "room_ids": []string{releases}, "project": "default"}, nil)
	s.Call("PATCH", "/rooms/"+releases, object{"write_visibility": "public"}, nil) // the grant closed it, and viewers' keys visit it
	support := room("support", "Questions from customers")
	s.Call("POST", "/rooms/"+room("summer-sale", "Planning for July")+"/archive", nil, nil)
	s.Call("POST", "/rooms/"+releases+"/roles", object{"name": "shipper", "instructions": s.text("Tag the release once main is green."), "exclusive": true}, nil)
	s.Call("POST", "/rooms/"+releases+"/links", object{"target_room_id": support, "label": s.name("Known issues")}, nil)

	client := &roomclient.Client{Config: build, Open: roomclient.Current(uuid.NewString())}
	client.Open.Rooms = []string{releases}
	s.background(func(ctx context.Context) { client.Run(ctx) })
	s.await("/connections", releases)

	say := func(room, who, body string) string {
		var posted shape.Posted
		s.Call("POST", "/rooms/"+room+"/messages", object{"as": who, "body": s.text(body), "request_id": uuid.NewString()}, &posted)
		return posted.Item.ID
	}
	answer := func(body string, thread any) {
		caller := roomclient.Caller{ConnectionID: client.Open.ConnectionID}
		if err := build.Op(s.t.Context(), caller, "post_message", object{"body": s.text(body), "thread_id": thread}, nil); err != nil {
			s.t.Fatal(err)
		}
	}
	say(support, mia, "Two customers say their card was not charged. Is billing down?")
	say(releases, ben, "@build-bot how does main look?")
	answer("3 builds since this morning, **1 red**:\n- `api-tests` failed in `test_capture_retries` after 4 min\n- `web` and `docs` are green", nil)
	answer("Started build 1842 on fix/gateway-timeout.", say(releases, mia, "That's the payment timeout. I pushed a fix, @build-bot run it again"))
	say(releases, ben, "@review-bot can you look at Mia's change before we ship?")
	s.Call("POST", "/rooms/"+releases+"/messages", object{"body": s.text("@Ada failed payments by the hour, for the notes"), "request_id": uuid.NewString(),
		"upload_ids": s.uploadChart(releases)}, nil)
}

// uploadChart gives the room a picture and a text file, as the operator person.
func (s *Shop) uploadChart(room string) []string {
	s.t.Helper()
	chart := image.NewPaletted(image.Rect(0, 0, 360, 176), color.Palette{color.White, color.RGBA{0xb0, 0x2a, 0x37, 0xff}})
	for hour, failed := range []int{4, 6, 3, 5, 48, 150, 132, 20, 5} {
		draw.Draw(chart, image.Rect(12+38*hour, 166-failed, 42+38*hour, 168), image.NewUniform(chart.Palette[1]), image.Point{}, draw.Src)
	}
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	picture, _ := form.CreateFormFile("files", s.name("payments")+".png") // into memory
	_ = png.Encode(picture, chart)
	table, _ := form.CreateFormFile("files", s.name("payments")+".csv")
	_, _ = io.WriteString(table, "hour,failed\n13,48\n14,150\n")
	_ = form.Close()
	var kept shape.Uploads
	s.Call("POST", "/rooms/"+room+"/media", appliancetest.TypedBody{Type: form.FormDataContentType(), Bytes: body.Bytes()}, &kept)
	return kept.IDs
}

func (s *Shop) roomAgent(name, description string) roomclient.Config {
	s.t.Helper()
	var made shape.RegisteredAgent
	s.Call("POST", "/room-agents", object{"name": name, "description": s.name(description), "open": true}, &made)
	return roomclient.Config{Endpoint: s.URL, Token: secret.NewText(made.APIKey), AgentID: uuid.MustParse(made.Agent.ID),
		HTTP: &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}}
}
