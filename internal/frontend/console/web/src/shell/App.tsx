import { LoginPage } from "../pages/LoginPage";
import { session, sessionNotice } from "../state/session";
import { Shell } from "./Shell";
import { Splash } from "./Splash";

export function App() {
  if (session.value === undefined) return <Splash problem={sessionNotice.value} />;
  return session.value ? <Shell /> : <LoginPage />;
}
