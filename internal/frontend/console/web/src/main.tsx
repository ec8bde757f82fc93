import { render } from "preact";
import { App } from "./shell/App";
import { resumeSession } from "./state/session";
import "./styles/index.css";

void resumeSession();
render(<App />, document.body.appendChild(document.createElement("div")));
