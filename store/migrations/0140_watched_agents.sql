-- Whether an agent that is offline needs attention. NULL: nobody has chosen.
ALTER TABLE room_agents ADD COLUMN watched INTEGER CHECK (watched IN (0, 1));
