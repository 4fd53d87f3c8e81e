@echo off
rem Runs a server in the foreground. The server reads SERVER_JVMFLAGS and JVMFLAGS.

setlocal EnableExtensions DisableDelayedExpansion
call "%~dp0zkEnv.cmd"
if errorlevel 1 exit /b 1

if /i "%~1"=="version" goto version
if /i "%~1"=="stop" goto usage
if /i "%~1"=="restart" goto usage
if /i "%~1"=="status" goto usage
if /i "%~1"=="print-cmd" goto usage
if not exist "%ZOOCFG%" goto missing_config

rem The command is removed as text, because shift would split -Dname=value at the equals sign.
rem The first word keeps the variable defined when there are no arguments.
set ZOO_ARGS=server %*
if /i not "%~1"=="start" if /i not "%~1"=="start-foreground" goto run
set ZOO_ARGS=%ZOO_ARGS:start-foreground=start%
set ZOO_ARGS=%ZOO_ARGS:"start"=start%
set ZOO_ARGS=server %ZOO_ARGS:*start=%

:run
>&2 echo Using config: "%ZOOCFG%"
"%ROOKEEPER%" %ZOO_ARGS% "%ZOOCFG%"
exit /b %ERRORLEVEL%

:version
"%ROOKEEPER%" --version
exit /b %ERRORLEVEL%

:missing_config
>&2 echo Error: cannot find "%ZOOCFG%"; copy conf\zoo_sample.cfg to that path, and set dataDir in it.
exit /b 1

:usage
>&2 echo Usage: zkServer.cmd [start] [options of "rookeeper server"]
>&2 echo The server runs in the foreground. Ctrl-C stops it, and "rookeeper 4lw srvr" shows its status.
exit /b 1
