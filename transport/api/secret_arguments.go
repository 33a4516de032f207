package api

import (
	"encoding/json"

	"signalbox/appliance/kit/rawjson"
)

// storedSecretWarning is for the arguments of a schedule or a command. Workers need them whole, so they cannot be masked.
const storedSecretWarning = "An argument looks like a secret, and is stored and shown as you gave it. " +
	"Let the task read the secret from its own configuration instead."

// hasSecretArgument reports whether masking would change one of the JSON documents.
func (a *API) hasSecretArgument(documents ...[]byte) bool {
	for _, document := range documents {
		doc, err := rawjson.Parse(document)
		if err != nil {
			continue // nothing was given
		}
		masked := a.opts.Redactor.JSON(doc.Root())
		differs := masked != string(doc.Root().Raw())
		doc.Release()
		if differs {
			return true
		}
	}
	return false
}

// argumentsOf returns the members of a command's payload that a task gets.
func argumentsOf(payload []byte) [][]byte {
	var p struct {
		Args           json.RawMessage `json:"args"`
		Kwargs         json.RawMessage `json:"kwargs"`
		OverrideArgs   json.RawMessage `json:"override_args"`
		OverrideKwargs json.RawMessage `json:"override_kwargs"`
	}
	_ = json.Unmarshal(payload, &p) // a command that was refused has no payload
	return [][]byte{p.Args, p.Kwargs, p.OverrideArgs, p.OverrideKwargs}
}
