# Tests of metrics, alerts and Grafana queries. The slower browser test of the dashboard is scripts/test/browser.sh.
mesh_script_test(monitoring monitoring_test.sh mesh greeter unsavable)
mesh_script_test(findings_in_step findings_test.sh mesh SLOW_IN tsan)
