%% Inside a RabbitMQ that has started, while the image is built: what makes the next ones start at half the cost.
%% A server looks for each of its modules in the folders of all plugins and loads them one by one. A boot file
%% (script(4)) that names them, folder by folder, loads the same files at once. An emulated VM also gets a home with only
%% the plugins that RabbitMQ itself needs: that shortens every search, but no other plugin can be enabled there.
-module(halab_rabbitmq).
-export([prepare/1]).

%% `rabbitmq-server ... -s halab_rabbitmq prepare HOME`: writes HOME/start.boot, HOME/plugins, and HOME/env.conf, which
%% makes a server use them as long as the versions are those of the build; then the server ends.
prepare([Name]) ->
    Home = atom_to_list(Name),
    Plugins = filename:join(Home, "plugins"),
    ok = filelib:ensure_path(Plugins),
    Needed = [code:lib_dir(App) || App <- needed([rabbit], []), string:find(code:lib_dir(App), "/plugins/") =/= nomatch],
    [ok = file:make_symlink(Folder, filename:join(Plugins, filename:basename(Folder))) || Folder <- Needed],
    ok = file:write_file(filename:join(Home, "start.script"), io_lib:format("~p.~n", [script()])),
    ok = systools:script2boot(filename:join(Home, "start")),
    ok = file:write_file(filename:join(Home, "env.conf"), [
        "if [ -d ", code:lib_dir(kernel), " ] && [ -d ", code:lib_dir(rabbit), " ]; then\n",
        "    SASL_BOOT_FILE=", Home, "/start\n",
        "    if [ -e /etc/halab/emulated ]; then RABBITMQ_HOME=", Home, " PLUGINS_DIR=", Plugins, "; fi\n",
        "    # Told twice, it is not passed on to the node that asks others for their state, which needs none of it.\n",
        "    SERVER_ADDITIONAL_ERL_ARGS=\"$SERVER_ADDITIONAL_ERL_ARGS -boot $SASL_BOOT_FILE\"\nfi\n"]),
    init:stop().

%% The applications that these need, and theirs.
needed([], Found) -> Found;
needed([App | Rest], Found) ->
    case lists:member(App, Found) of
        true -> needed(Rest, Found);
        false ->
            _ = application:load(App),
            {ok, More} = application:get_key(App, applications),
            needed(More ++ Rest, [App | Found])
    end.

%% Erlang's own start, with all modules that are loaded now where it loads its first ones.
script() ->
    {ok, [{script, Id, Lines}]} = file:consult(filename:join([code:root_dir(), "releases",
        erlang:system_info(otp_release), "start_sasl.script"])),
    {First, Rest} = lists:splitwith(fun(Line) -> Line =/= {kernel_load_completed} end, Lines),
    Loaded = lists:append([Modules || {primLoad, Modules} <- First]),
    Files = [{filename:dirname(File), Module} || {Module, File} <- code:all_loaded(), is_list(File),
        Module =/= ?MODULE, not lists:member(Module, Loaded), not has_on_load(Module, File)],
    Folders = maps:to_list(maps:groups_from_list(fun({Folder, _}) -> Folder end, fun({_, Module}) -> Module end, Files)),
    More = [[{path, [Folder]}, {primLoad, lists:sort(Modules)}] || {Folder, Modules} <- lists:sort(Folders)],
    {script, Id, First ++ lists:append(More) ++ Rest}.

%% One that runs code when it is loaded cannot be among the first.
has_on_load(Module, File) ->
    {ok, Code} = file:read_file(File),
    erlang:has_prepared_code_on_load(erlang:prepare_loading(Module, Code)).
