@echo off
rem Runs the shell, which reads CLIENT_JVMFLAGS and JVMFLAGS.

setlocal EnableExtensions DisableDelayedExpansion
call "%~dp0zkEnv.cmd"
if errorlevel 1 exit /b 1

"%ROOKEEPER%" shell %*
exit /b %ERRORLEVEL%
