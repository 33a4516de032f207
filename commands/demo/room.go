package demo

import (
	"context"
	"encoding/json"
	"net/http"
	"sync"

	"github.com/google/uuid"

	"signalbox/appliance/kit/secret"
	"signalbox/transport/api/shape"
	"signalbox/transport/sim/roomclient"
)

const (
	roomName  = "ops"
	agentName = "triage"
)

// startRoom has a colleague ask the agent about the failed payments, and returns when the agent has proposed a retry.
func (d *demo) startRoom(ctx context.Context) error {
	var agent shape.RegisteredAgent
	err := d.api.Post(ctx, "/room-agents", object{"name": agentName, "description": "A script that looks into failed tasks", "open": true}, &agent)
	if err != nil {
		return err
	}
	mia, err := d.api.create(ctx, "/people", object{"name": "Mia Lindqvist", "email": "mia@shop.example"})
	if err != nil {
		return err
	}
	room, err := d.api.create(ctx, "/rooms", object{"name": roomName, "description": "Keeping the shop running",
		"agent_ids": []string{agent.Agent.ID}, "person_ids": []string{mia}})
	if err != nil {
		return err
	}
	err = d.api.Post(ctx, "/room-grants", object{"agent_id": agent.Agent.ID, "room_ids": []string{room}, "project": "default"}, nil)
	if err != nil {
		return err
	}
	connected, answered := d.runAgent(ctx, agent)
	select {
	case <-connected:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	err = d.api.Post(ctx, "/rooms/"+room+"/messages", object{"as": mia, "request_id": uuid.NewString(),
		"body": "A customer says their card was never charged. @" + agentName + " what is failing?"}, nil)
	if err != nil {
		return err
	}
	select {
	case err := <-answered:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// runAgent answers what is addressed to the agent until ctx ends. The channels report its first connection and its first answer.
func (d *demo) runAgent(ctx context.Context, agent shape.RegisteredAgent) (connected chan struct{}, answered chan error) {
	connected, answered = make(chan struct{}), make(chan error, 1)
	var firstConnection, firstAnswer sync.Once
	script := &triage{url: d.info.URL, key: secret.NewText(agent.APIKey)}
	client := &roomclient.Client{Open: roomclient.Current(uuid.NewString()), Config: roomclient.Config{
		Endpoint: d.info.URL, Token: script.key, AgentID: uuid.MustParse(agent.Agent.ID), HTTP: &http.Client{Transport: script}}}
	client.Open.Scope = "all"
	client.Handler.Connected = func(roomclient.State) {
		firstConnection.Do(func() { close(connected) })
	}
	client.Handler.Event = func(ctx context.Context, f roomclient.Frame) error {
		var m message
		if f.Event != roomclient.FrameMessage || json.Unmarshal(f.Data, &m) != nil || !m.Payload.Addressed {
			return nil
		}
		err := script.answer(ctx, m)
		if err != nil {
			d.log.Warn().Err(err).Msg("the demo's room agent could not answer")
		}
		firstAnswer.Do(func() { answered <- err })
		return nil // an error would have the same message delivered for ever
	}
	d.peers.Go(func() { client.Run(ctx) })
	return connected, answered
}
