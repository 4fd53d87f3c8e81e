@echo off
rem Sets ROOKEEPER, ZOOCFGDIR and ZOOCFG for the other scripts.
rem These scripts have no blocks in parentheses, because a parenthesis in a path can end a block.

if not defined ROOKEEPER set "ROOKEEPER=%~dp0rookeeper.exe"
if not defined ZOOCFGDIR set "ZOOCFGDIR=%~dp0..\conf"
if not defined ZOOCFG set "ZOOCFG=zoo.cfg"

rem After set NAME="value", the quotes are a part of the value.
set "ROOKEEPER=%ROOKEEPER:"=%"
set "ZOOCFGDIR=%ZOOCFGDIR:"=%"
set "ZOOCFG=%ZOOCFG:"=%"
set "ZOOCFG=%ZOOCFGDIR%\%ZOOCFG%"

if exist "%ROOKEEPER%" exit /b 0
>&2 echo Error: cannot find "%ROOKEEPER%"; set ROOKEEPER to the path of rookeeper.exe.
exit /b 1
