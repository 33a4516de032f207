-- 0.5.0 accepted a time of day with only one of its two colons. Without any colon, it means the same.
UPDATE schedules SET expression = replace(expression, ':', '')
WHERE kind = 'clocked' AND (expression GLOB '*[Tt ][0-9][0-9]:[0-9][0-9][0-9][0-9]*' OR expression GLOB '*[Tt ][0-9][0-9][0-9][0-9]:[0-9][0-9]*');
