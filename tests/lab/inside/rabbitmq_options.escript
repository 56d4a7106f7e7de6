#!/usr/bin/escript
%% FILE...: prints the name of each that RabbitMQ's schema refuses.
main(Files) ->
    Plugins = "/usr/lib/rabbitmq/lib/*/plugins/",
    code:add_paths(filelib:wildcard(Plugins ++ "*/ebin")),
    logger:set_primary_config(level, none),
    Schema = cuttlefish_schema:files(filelib:wildcard(Plugins ++ "rabbit-*/priv/schema/*.schema")),
    [io:format("~s~n", [F]) || F <- Files, not is_list(cuttlefish_generator:map(Schema, cuttlefish_conf:file(F)))].
